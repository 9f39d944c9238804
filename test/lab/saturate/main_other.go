//go:build !linux

package main

import "log"

func main() { log.Fatal("saturate needs the network namespaces of Linux") }
