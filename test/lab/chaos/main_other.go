//go:build !linux

package main

import (
	"fmt"
	"os"
)

func main() {
	fmt.Fprintln(os.Stderr, "this needs network namespaces, which only Linux has")
	os.Exit(2)
}
