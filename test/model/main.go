// Command model checks small models of the protocol in every state. The package of each model says what it covers.
//
//	go run ./test/model                     every model
//	go run ./test/model core                one model: its rules, and then each mutation, which must be caught
//	go run ./test/model core no-tombstone   the shortest counterexample to a mutation
//
// The flags are for the model presence, whose size is the length of its sequences. The mutant runner takes that for a seed.
package main

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"slices"

	"railyard/test/model/explore"
	"railyard/test/model/internal/both"
	"railyard/test/model/internal/core"
	"railyard/test/model/internal/credit"
	"railyard/test/model/internal/epoch"
	"railyard/test/model/internal/large"
	"railyard/test/model/internal/presence"
	"railyard/test/model/internal/quorum"
	"railyard/test/model/internal/recall"
)

// designs are the models that have mutations.
var designs = map[string]*explore.Design{
	"both":   &both.Design,
	"core":   &core.Design,
	"credit": &credit.Design,
	"epoch":  &epoch.Design,
	"large":  &large.Design,
	"quorum": &quorum.Design,
	"recall": &recall.Design,
}

var (
	from    = flag.Int("from", 1, "presence: the length of the shortest sequences")
	lengths = flag.Int("seeds", presence.Longest, "presence: how many lengths to check")
)

func main() {
	flag.Parse()
	all := append(slices.Sorted(maps.Keys(designs)), "presence")
	if flag.NArg() == 0 {
		status := 0
		for _, name := range all {
			fmt.Println("==", name)
			status = max(status, run(name, nil))
		}
		os.Exit(status)
	}
	name, mutations := flag.Arg(0), flag.Args()[1:]
	if !slices.Contains(all, name) || name == "presence" && len(mutations) > 0 {
		fmt.Fprintf(os.Stderr, "usage: model [flags] [MODEL [MUTATION...]]\nthe models are %v; presence has no mutations\n", all)
		os.Exit(2)
	}
	os.Exit(run(name, mutations))
}

// run checks a model, and returns the exit status.
func run(name string, mutations []string) int {
	if design := designs[name]; design != nil {
		return design.Main(mutations, os.Stdout)
	}
	for length := *from; length < *from+*lengths && length <= presence.Longest; length++ {
		sequences, err := presence.Check(length)
		if err != nil {
			fmt.Printf("seed %d: %v\n", length, err)
			return 1
		}
		fmt.Printf("all %d sequences of %d events hold\n", sequences, length)
	}
	return 0
}
