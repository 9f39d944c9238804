//go:build !linux

package main

import "log"

func main() { log.Fatal("measure needs the network namespaces of Linux") }
