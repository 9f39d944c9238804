package main

import (
	"flag"
	"fmt"
	"log"
	"os"
	"sync"
	"time"

	"railyard/test/internal/nodeproc"
	"railyard/test/lab"
)

func main() {
	nodeproc.Serve(startNode)
	from, seeds := flag.Uint64("from", 1, "first seed"), flag.Uint64("seeds", 10, "number of seeds")
	parallel, verbose := flag.Int("parallel", 5, "seeds that run at once"), flag.Bool("v", false, "print the trace of every seed")
	flag.Parse()
	if err := lab.Enter(); err != nil {
		log.Fatal(err)
	}
	var total tally
	failed := 0
	playAll(*from, *seeds, *parallel, func(r *run, err error) {
		total.add(r.tally)
		if err != nil || *verbose {
			fmt.Print(r.trace.String())
		}
		if err != nil {
			failed++
			fmt.Printf("FAIL %v: %v\n", r.spec, err)
		} else {
			fmt.Printf("ok %v: longest stall %v\n", r.spec, r.tally.worst.Round(time.Millisecond))
		}
	})
	fmt.Printf("%d seeds, %d failed; %d events, %d left no path; %d counter checks; longest stall with a path %v\n",
		*seeds, failed, total.events, total.partitions, total.counted, total.worst.Round(time.Millisecond))
	if failed > 0 {
		os.Exit(1)
	}
}

// playAll runs seeds side by side, and calls done for one at a time.
func playAll(from, count uint64, parallel int, done func(*run, error)) {
	var group sync.WaitGroup
	var mu sync.Mutex
	seeds := make(chan uint64)
	for range max(parallel, 1) {
		group.Go(func() {
			for seed := range seeds {
				r := newRun(generate(seed))
				err := r.play(r.faults)
				mu.Lock()
				done(r, err)
				mu.Unlock()
			}
		})
	}
	for i := range count {
		seeds <- from + i
	}
	close(seeds)
	group.Wait()
}

type tally struct {
	events, partitions, counted int
	worst                       time.Duration
}

func (t *tally) add(u tally) {
	*t = tally{t.events + u.events, t.partitions + u.partitions, t.counted + u.counted, max(t.worst, u.worst)}
}
