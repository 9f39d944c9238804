//go:build !linux

package main

import "log"

func main() { log.Fatal("broadcast needs the network namespaces of Linux") }
