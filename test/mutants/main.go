package main

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"time"

	"railyard/internal/support/mutation"
)

// inconclusive are the simulator's checks that end a run only because it takes too long.
var inconclusive = []string{"(*World).Run", "(*World).settleDown"}

func main() {
	r := mutation.Runner{Inconclusive: inconclusive}
	flag.Uint64Var(&r.Seeds, "seeds", 1000, "the most seeds to try for each mutant")
	flag.StringVar(&r.Only, "only", "", "try only the mutants whose names contain this text")
	flag.DurationVar(&r.Timeout, "limit", 2*time.Minute, "the time limit of each simulator run")
	verbose := flag.Bool("v", false, "print each mutant's bug and its checker's message")
	flag.Parse()
	if flag.NArg() > 0 {
		fmt.Fprintf(os.Stderr, "mutants: unexpected argument %q; see --help\n", flag.Arg(0))
		os.Exit(2)
	}
	os.Exit(r.Main(os.Stdout, runnable(mutants()), *verbose))
}

// runnable converts the lists' compact form for the runner.
func runnable(list []mutant) []mutation.Mutant {
	var all []mutation.Mutant
	for _, m := range list {
		r := mutation.Mutant{Name: m.name, Rule: m.rule, Bug: m.bug, Args: m.args}
		r.Simulator, r.Command, _ = strings.Cut(m.simulator, " ")
		if m.simulator == "" {
			r.Simulator, r.Args = "./test/sim", append([]string{"--shrink", "0"}, m.args...)
		}
		if m.profile != "" {
			r.Args = append(r.Args, "--profile", m.profile)
		}
		for _, e := range m.edits {
			r.Edits = append(r.Edits, mutation.Edit{File: e.file, Old: e.old, New: e.new})
		}
		all = append(all, r)
	}
	return all
}
