// Command groups runs package group on real nodes in virtual time.
//
//	go run ./test/nodes/groups --seeds 2000      random calls and broadcasts under cuts, kills, restarts, partitions and cancels
//	go run ./test/nodes/groups --beside v0.12.0  the same in groups of mixed releases
//	go run ./test/nodes/groups --wide . --seeds 5  broadcasts on eight NICs of 25 Gbit/s, against the ideal
//	go run ./test/nodes/groups --speed .         the broadcasts whose names match, against one get; 100 members take 7 GB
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
	"sync"
	"testing"
	"time"

	"railyard/internal/support/seeds"
)

func main() {
	var chosen seeds.Range
	chosen.Flags(flag.CommandLine, 100)
	speed := flag.String("speed", "", "run no seeds, but the speed checks that match this regular expression")
	size := flag.Int("size", labSize, "the bytes of a speed check's broadcast")
	roundTrip := flag.Duration("rtt", labRoundTrip, "the round trip of a speed check's links")
	wide := flag.String("wide", "", "draw a broadcast on fast NICs from each seed, for the rows that match this regular expression")
	beside := flag.String("beside", "", "mix in the members and owners of this release")
	testing.Init()
	flag.Parse()
	pattern, err := regexp.Compile(*speed)
	rows, errRows := regexp.Compile(*wide)
	if err != nil || errRows != nil || flag.NArg() > 0 || *size < 1 {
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
	if *speed != "" {
		run = func(t *testing.T) {
			report := func(name string, ok bool, text string) {
				if fmt.Printf("%-4s %-36s %s\n", map[bool]string{true: "ok", false: "MISS"}[ok], name, text); !ok {
					t.Fail()
				}
			}
			l := links{*size, labRate, *roundTrip, 2}
			oneGet := sync.OnceValue(func() time.Duration { return l.oneGet(t) })
			for _, c := range speedChecks {
				if pattern.MatchString(c.name) {
					ratio := float64(l.broadcast(t, c, oneGet(), 1, 0)[0]) / float64(oneGet())
					report(c.name, ratio <= c.floor, fmt.Sprintf("%.2f times %v (floor %.1f)", ratio, oneGet(), c.floor))
				}
			}
			for _, s := range seriesChecks(*roundTrip) {
				if pattern.MatchString(s.name) {
					ratios, one, ok := s.run(t)
					report(s.name, ok, fmt.Sprintf("%.2f times %v (floors %v)", ratios, one, s.floors))
				}
			}
		}
	}
	testing.Main(func(string, string) (bool, error) { return true, nil }, []testing.InternalTest{{Name: "groups", F: run}}, nil, nil)
}
