//go:build !linux

package main

import "log"

func main() { log.Fatal("topology needs the network namespaces of Linux") }
