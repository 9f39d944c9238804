package main

import (
	"cmp"
	"flag"
	"fmt"
	"log"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"railyard/test/internal/nodeproc"
	"railyard/test/lab"
)

func main() {
	nodeproc.Serve(startNode)
	only := flag.String("run", "", "run the cells that match this regular expression")
	mbit := flag.Int64("mbit", 40, "rate of a healthy rail in Mbit/s")
	window := flag.Duration("time", 4*time.Second, "how long each cell is measured")
	parallel := flag.Int("parallel", 6, "cells that run at once")
	verbose := flag.Bool("v", false, "print the sender's rails and events for passing cells too")
	seeds := flag.Uint64("seeds", 0, "run that many generated scenarios instead of the cells")
	from := flag.Uint64("from", 1, "the first of the seeds")
	flag.Parse()
	pattern, err := regexp.Compile(*only)
	if err != nil {
		log.Fatal(err)
	}
	chosen := slices.DeleteFunc(cells(), func(c cell) bool { return !pattern.MatchString(c.String()) })
	if len(chosen) == 0 || *mbit < 1 || *window <= 0 || *parallel < 1 {
		log.Fatal("-run must match a cell such as stream/loss2/0/later, and -mbit, -time and -parallel must be positive")
	}
	if err := lab.Enter(); err != nil {
		log.Fatal(err)
	}
	if *seeds > 0 {
		missed := runSeeds(*from, *seeds, *window)
		fmt.Printf("%d seeds, %d missed\n", *seeds, missed)
		os.Exit(min(missed, 1))
	}
	results, missed := runAll(chosen, settings{rate: *mbit * 1e6, window: *window}, *parallel), 0
	for _, c := range chosen {
		got, err := results[c]()
		base, baseErr := results[c.baseline()]()
		ok, word := err == nil && baseErr == nil && c.meets(got, base), "ok"
		if !ok {
			missed, word = missed+1, "MISS"
		}
		if err := cmp.Or(err, baseErr); err != nil {
			fmt.Printf("FAIL %s: %v\n", c, err)
			continue
		}
		fmt.Printf("%-4s %-26s throughput %.2fx  p99 %6.1f ms (alone %.1f)\n",
			word, c, got.PerSecond/base.PerSecond, got.P99.Seconds()*1e3, base.P99.Seconds()*1e3)
		if !ok || *verbose {
			fmt.Printf("\t%s\n", strings.Join(got.Trace, "\n\t"))
		}
	}
	fmt.Printf("%d cells, %d missed\n", len(chosen), missed)
	os.Exit(min(missed, 1))
}

// runAll starts the cells and their baselines in order. Each returned function waits for one of them.
func runAll(chosen []cell, s settings, parallel int) map[cell]func() (result, error) {
	results := make(map[cell]func() (result, error))
	var previous []chan struct{}
	for _, c := range chosen {
		for _, c := range []cell{c.baseline(), c} {
			if results[c] != nil {
				continue
			}
			before, done := previous, make(chan struct{})
			run := sync.OnceValues(func() (result, error) {
				defer close(done)
				if len(before) >= parallel {
					<-before[len(before)-parallel]
				}
				return c.run(s)
			})
			results[c], previous = run, append(previous, done)
			go func() { _, _ = run() }() // the caller collects the result
		}
	}
	return results
}
