// Command bank checks the guarantees of durable grains, on the store in memory. It runs real nodes in virtual time.
//
//	go run ./test/nodes/bank --seeds 500
//
// Package history has the faults and the judge, and test/outside/databases runs the same seeds on each database.
//
// A seed does not fix the order in which goroutines run. The command exits with 1 if a check fails.
package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"testing"

	"railyard/actors/durable"
	"railyard/internal/support/seeds"
	"railyard/test/nodes/bank/history"
)

func main() {
	var chosen seeds.Range
	chosen.Flags(flag.CommandLine, 100)
	verbose := flag.Bool("v", false, "print the figures of each seed, and go on after a failure")
	logs := flag.Bool("logs", false, "print the nodes' warnings, and the faults")
	testing.Init()
	flag.Parse()
	if flag.NArg() > 0 {
		log.Fatal("bank: invalid arguments; see --help")
	}
	out := io.Discard
	if *logs {
		out = os.Stdout
	}
	run := func(t *testing.T) {
		failed, count := 0, 0
		for seed := range chosen.All() {
			if failed > 0 && !*verbose {
				break
			}
			count++
			figures, err := history.Check(t, seed, func(*testing.T) *durable.Store { return durable.Memory() }, out)
			if first, found := errors.AsType[*history.Finding](err); found {
				failed++
				fmt.Printf("seed %d: %v\nseen by: %s\n%s\n", seed, err, first.Rule, figures)
			} else if *verbose {
				fmt.Printf("ok %d: %s\n", seed, figures)
			}
		}
		if failed > 0 {
			t.Fatalf("%d of %d seeds failed", failed, count)
		}
		fmt.Printf("%d seeds passed\n", count)
	}
	testing.Main(nil, []testing.InternalTest{{Name: "bank", F: run}}, nil, nil)
}
