// Command groups runs package group on real nodes in virtual time.
//
//	go run ./test/nodes/groups --seeds 2000      random calls and broadcasts under cuts, kills, restarts, partitions and cancels
//	go run ./test/nodes/groups --beside v0.13.0  the same in groups of mixed releases
//	go run ./test/nodes/groups --wide . --seeds 5  broadcasts on eight NICs of 25 Gbit/s, against the ideal
//	go run ./test/nodes/groups --shapes .        broadcasts across sites, asymmetric lines and firewalls, and among unequal members
//	go run ./test/nodes/groups --speed .         the broadcasts whose names match, against one get; 100 members take 7 GB
//
// A shape fails if a version crosses a line twice, healthy connections are lost, or calls or late members wait too long.
// A figure that misses its floor fails --wide and --speed. Since the figures vary, CI only reports them:
// .ci/run --report broadcasts groups.
//
// A seed fixes the faults and the calls, but not the order in which goroutines run. If a check fails, it therefore prints the
// whole trace of that run, and exits with 1.
package main

import (
	"flag"
	"fmt"
	"log"
	"os"
	"regexp"
	"runtime/debug"
	"testing"

	"railyard/internal/support/seeds"
)

func main() {
	var chosen seeds.Range
	chosen.Flags(flag.CommandLine, 100)
	speed := flag.String("speed", "", "run no seeds, but the speed checks that match this regular expression")
	size := flag.Int("size", labSize, "the bytes of a speed check's broadcast")
	roundTrip := flag.Duration("rtt", labRoundTrip, "the round trip of a speed check's links")
	wide := flag.String("wide", "", "draw a broadcast on fast NICs from each seed, for the rows that match this regular expression")
	shapes := flag.String("shapes", "", "draw a network from each seed, and broadcast on those whose kinds match this regular expression")
	keepGoing := flag.Bool("keep-going", false, "go on after a shape that shows a fault")
	beside := flag.String("beside", "", "mix in the members and owners of this release")
	testing.Init()
	flag.Parse()
	pattern, err := regexp.Compile(*speed)
	rows, errRows := regexp.Compile(*wide)
	kinds, errKinds := regexp.Compile(*shapes)
	if err != nil || errRows != nil || errKinds != nil || flag.NArg() > 0 || *size < 1 {
		log.Fatal("groups: invalid arguments; see --help")
	}
	if *beside != "" {
		if err := runMixed(*beside, append(os.Args[1:], "--beside=")); err != nil {
			log.Fatal("groups: ", err)
		}
		return
	}
	run := func(t *testing.T) {
		debug.SetGCPercent(600) // a seed keeps little, but allocates 60 MB
		count := 0
		for seed := range chosen.All() {
			count++
			runSeed(t, seed, func(problem, trace string) {
				fmt.Printf("%sseed %d: %s\n", trace, seed, problem)
				os.Exit(1)
			})
		}
		fmt.Printf("%d seeds passed: %s\n", count, coverage.String())
	}
	if *wide != "" {
		run = func(t *testing.T) { checkWide(t, rows, &chosen) }
	}
	if *shapes != "" {
		run = func(t *testing.T) { checkShapes(t, kinds, &chosen, *keepGoing) }
	}
	if *speed != "" {
		run = func(t *testing.T) { checkSpeed(t, pattern, links{*size, labRate, *roundTrip, 2}) }
	}
	testing.Main(func(string, string) (bool, error) { return true, nil }, []testing.InternalTest{{Name: "groups", F: run}}, nil, nil)
}
