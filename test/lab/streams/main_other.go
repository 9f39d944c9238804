//go:build !linux

package main

import "log"

func main() { log.Fatal("streams needs the network namespaces of Linux") }
