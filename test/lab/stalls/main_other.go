//go:build !linux

package main

import "log"

func main() { log.Fatal("stalls needs the network namespaces of Linux") }
