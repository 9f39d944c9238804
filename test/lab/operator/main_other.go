//go:build !linux

package main

import "log"

func main() { log.Fatal("operator needs the network namespaces of Linux") }
