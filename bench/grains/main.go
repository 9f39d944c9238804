// Command grains measures calls of 200 bytes to the grains of a cluster of three members, on Railyard and on protoactor's remote with
// disthash. The callers are on one member, and call every grain once, which starts it, and then twelve more times.
// The first four of those are a warm-up.
//
//	go run -C bench ./grains [--callers 64] [--grains 30000] [--apart] [--rounds 7] [--profile DIR]
//
// Each measurement has fresh processes with 256 MiB of live heap, and the contenders take turns. A ratio is the median of the rounds.
package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"os"
	"slices"

	"railyard/internal/support/child"
)

var (
	callers  = flag.Int("callers", 64, "goroutines that call")
	grains   = flag.Int("grains", 30000, "grains that they call in turn")
	apart    = flag.Bool("apart", false, "run each member in a process of its own")
	rounds   = flag.Int("rounds", 7, "measurements of each contender")
	profiles = flag.String("profile", "", "write CPU profiles of the callers' process into this directory; this distorts the figures")
	other    = flag.String("against", "", "compare with this program, built from another release, instead of protoactor")

	contender = flag.String("contender", "", "internal: what this process runs")
	member    = flag.Int("member", 0, "internal: which member it is")
)

// rates are calls a second.
type rates struct{ First, Running float64 }

func main() {
	flag.Parse()
	var err error
	switch {
	case min(*callers, *grains, *rounds) < 1:
		log.Fatal("grains: --callers, --grains and --rounds must be at least 1")
	case *contender == "":
		err = compare()
	case *member == 0:
		err = call()
	default:
		err = serve()
	}
	if err != nil {
		log.Fatal("grains: ", err)
	}
}

func compare() error {
	sides := []child.Program{side("", "rails"), side("", "proto")}
	if *other != "" {
		sides[1] = side(*other, "rails")
	}
	var first, running [2][]float64
	for round := range *rounds {
		for turn := range sides {
			i := (round + turn) % len(sides)
			r, err := measure(sides[i])
			if err != nil {
				return err
			}
			first[i] = append(first[i], r.First)
			running[i] = append(running[i], r.Running)
		}
	}
	report("first calls", first)
	report("running grains", running)
	return nil
}

func side(path, contender string) child.Program {
	return child.Program{Path: path, Stderr: os.Stderr, Args: []string{
		"--contender", contender, "--profile", *profiles,
		fmt.Sprint("--callers=", *callers), fmt.Sprint("--grains=", *grains), fmt.Sprint("--apart=", *apart),
	}}
}

func measure(program child.Program) (r rates, err error) {
	p, err := program.Start()
	if err != nil {
		return r, err
	}
	defer p.Kill()
	if err = json.NewDecoder(p.Out).Decode(&r); err != nil {
		return r, fmt.Errorf("%v has no result: %w", program.Args, err)
	}
	return r, nil
}

func report(load string, rates [2][]float64) {
	var ratios []float64
	for i, ours := range rates[0] {
		ratios = append(ratios, ours/rates[1][i])
	}
	fmt.Printf("%-14s %6.1f k/s against %6.1f k/s: %.2f (%.2f to %.2f)\n",
		load, median(rates[0])/1e3, median(rates[1])/1e3, median(ratios), slices.Min(ratios), slices.Max(ratios))
}

func median(values []float64) float64 { return slices.Sorted(slices.Values(values))[(len(values)-1)/2] }
