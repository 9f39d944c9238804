//go:build !linux

package main

import "log"

func main() { log.Fatal("steering needs the network namespaces of Linux") }
