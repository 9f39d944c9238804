package main

import (
	"flag"
	"fmt"
	"log"
	"os"
	"time"

	"railyard/test/internal/steergen"
)

const (
	// settle is how long the load runs before it is measured.
	settle = 5 * time.Second
	// seedWindow is for how long a generated scenario is measured. In much less time, one retransmission timeout sets a slow load's p99.
	seedWindow = 20 * time.Second
)

func main() {
	from := flag.Uint64("from", 1, "the first seed")
	seeds := flag.Uint64("seeds", 100, "how many seeds to run")
	window := flag.Duration("time", seedWindow, "for how much virtual time each run is measured")
	verbose := flag.Bool("v", false, "print every scenario, and the first sender's rails each second")
	flag.Parse()
	if *seeds == 0 || *window <= 0 || flag.NArg() > 0 {
		log.Fatal("-seeds and -time must be positive, and there are no other arguments")
	}
	missed := 0
	for seed := *from; seed < *from+*seeds; seed++ {
		s := steergen.New(seed)
		got, alone := compare(s, *window, *verbose)
		best, word := alone[steergen.Best(alone)], "ok"
		if !got.Meets(best) {
			missed, word = missed+1, "MISS"
		}
		fmt.Printf("%-4s seed %-4d %d x %-9s %s\n", word, seed, s.Senders, s.Load, got.Compare(best))
		if *verbose || !got.Meets(best) {
			for i, r := range s.Rails {
				fmt.Printf("\trail %d: %v; alone %.1f/s, p99 %v\n", i, r, alone[i].PerSecond, alone[i].P99.Round(time.Millisecond))
			}
		}
	}
	fmt.Printf("%d seeds, %d missed\n", *seeds, missed)
	os.Exit(min(missed, 1))
}

// compare runs a scenario with all its rails, and with each alone.
func compare(s steergen.Scenario, window time.Duration, verbose bool) (got steergen.Result, alone []steergen.Result) {
	for i := range s.Rails {
		alone = append(alone, play(s.Alone(i), window, false))
	}
	return play(s, window, verbose), alone
}

func play(s steergen.Scenario, window time.Duration, verbose bool) steergen.Result {
	w := newWorld(s)
	var trace func()
	if verbose {
		trace = func() { fmt.Println(w) }
	}
	w.run(settle, trace)
	return w.measure(window, trace)
}
