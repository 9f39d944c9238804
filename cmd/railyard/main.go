// Command railyard inspects, benchmarks and tests the network between Railyard nodes. Run it with --help for its commands.
package main

import (
	"os"

	"railyard/cmd/railyard/internal/cli"
)

func main() { os.Exit(cli.Main(os.Args[1:], os.Stdin, os.Stdout, os.Stderr)) }
