package main

import (
	"cmp"
	"flag"
	"fmt"
	"log"
	"os"
	"runtime/debug"
	"slices"
	"time"

	"railyard/test/internal/earlier"
	"railyard/test/internal/steergen"
)

func main() {
	from := flag.Uint64("from", 1, "the first seed")
	seeds := flag.Uint64("seeds", 100, "how many seeds to run")
	load := flag.String("load", "", "run this load on every network, instead of the seed's own")
	window := flag.Duration("time", seedWindow, "for how much virtual time each phase is measured")
	verbose := flag.Bool("v", false, "print every scenario, and the first sender's rails each second")
	earlier.ParseFlags("test/sim/steering")
	if _, known := loads[*load]; *seeds == 0 || *window <= 0 || flag.NArg() > 0 || *load != "" && !known {
		log.Fatal("-seeds and -time must be positive, -load must name a load such as bulk, and there are no other arguments")
	}
	debug.SetGCPercent(800) // the heap is tiny
	missed := 0
	var ofSum []float64
	for seed := *from; seed < *from+*seeds; seed++ {
		s := steergen.New(seed)
		s.Load = cmp.Or(*load, s.Load)
		phases := judge(s, *window, *verbose)
		for n, p := range phases {
			if report(n, p, *verbose); p.sum > 0 {
				ofSum = append(ofSum, p.ofSum())
			}
		}
		if slices.ContainsFunc(phases, func(p phase) bool { return !p.meets() }) {
			missed++
		}
	}
	if slices.Sort(ofSum); len(ofSum) > 0 {
		fmt.Printf("bulk reaches a median of %.2f of the sum, and at least %.2f\n", ofSum[len(ofSum)/2], ofSum[0])
	}
	fmt.Printf("%d seeds, %d missed\n", *seeds, missed)
	os.Exit(min(missed, 1))
}

func report(n int, p phase, verbose bool) {
	s, word := p.network, "ok"
	if !p.meets() {
		word = "MISS"
	}
	fmt.Printf("%-4s seed %-4d phase %d  %d x %-9s %v\n", word, s.Seed, n, s.Senders, s.Load, p)
	if verbose || !p.meets() {
		for i, r := range s.Rails {
			fmt.Printf("\trail %d: %v; alone %.1f/s, p99 %v\n", i, r, p.alone[i].PerSecond, p.alone[i].P99.Round(time.Millisecond))
		}
	}
}
