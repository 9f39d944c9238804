// Build builds a program of this tree with the library of an earlier release, in an empty directory, and prints the name of its file.
//
//	build RELEASE PACKAGE DIRECTORY
package main

import (
	"fmt"
	"log"
	"os"

	"railyard/test/internal/earlier"
)

func main() {
	log.SetFlags(0)
	if len(os.Args) != 4 {
		log.Fatal("usage: build RELEASE PACKAGE DIRECTORY")
	}
	program, err := earlier.Build(os.Args[1], os.Args[2], os.Args[3])
	if err != nil {
		log.Fatal("build: ", err)
	}
	fmt.Println(program)
}
