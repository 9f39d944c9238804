// Command groups runs package group on real nodes in virtual time.
//
//	go run ./test/sim/groups --seeds 2000      random calls and broadcasts under cuts, kills, restarts, partitions and cancels
//	go run ./test/sim/groups --speed .         the broadcasts whose names match, against one get; 100 members take 7 GB
//
// A seed fixes the faults and the calls, but not the order in which goroutines run. It exits with 1 if a check fails.
package main

import (
	"flag"
	"fmt"
	"log"
	"os"
	"regexp"
	"testing"
	"time"
)

var tracing = flag.Bool("trace", false, "print each fault, event and broadcast")

func trace(format string, args ...any) {
	if *tracing {
		fmt.Printf("%s %.200s\n", time.Now().Format("04:05.000"), fmt.Sprintf(format, args...))
	}
}

func main() {
	from := flag.Uint64("from", 1, "the first seed")
	seeds := flag.Uint64("seeds", 100, "how many seeds to run")
	speed := flag.String("speed", "", "run no seeds, but the speed checks that match this regular expression")
	size := flag.Int("size", 64<<20, "the bytes of a speed check's broadcast")
	roundTrip := flag.Duration("rtt", labRoundTrip, "the round trip of a speed check's links")
	testing.Init()
	flag.Parse()
	pattern, err := regexp.Compile(*speed)
	if err != nil || flag.NArg() > 0 || *size < 1 {
		log.Fatal("groups: invalid arguments; see --help")
	}
	run := func(t *testing.T) {
		for seed := *from; seed < *from+*seeds; seed++ {
			runSeed(t, seed, func(problem string) {
				fmt.Printf("seed %d: %s\n", seed, problem)
				os.Exit(1)
			})
		}
		fmt.Printf("%d seeds passed: %s\n", *seeds, coverage.String())
	}
	if *speed != "" {
		run = func(t *testing.T) {
			l := links{*size, labRate, *roundTrip}
			one := l.oneGet(t)
			for _, c := range speedChecks {
				if pattern.MatchString(c.name) {
					ratio, word := float64(l.broadcast(t, c, one))/float64(one), "ok"
					if ratio > c.floor {
						word = "MISS"
						t.Fail()
					}
					fmt.Printf("%-4s %-28s %.2f times %v (floor %.1f)\n", word, c.name, ratio, one, c.floor)
				}
			}
		}
	}
	testing.Main(func(string, string) (bool, error) { return true, nil }, []testing.InternalTest{{Name: "groups", F: run}}, nil, nil)
}
