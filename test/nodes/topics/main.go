// Command topics checks the guarantees of publish/subscribe. It runs real nodes in virtual time.
//
//	go run ./test/nodes/topics --seeds 500
//
// A seed chooses publishers, subscribers that are quick, slow, stuck or short-lived, and changes of the cluster: joins and stops, and in
// half of the seeds also kills and partitions. The judge sees only what the application got. The command uses only protoactor's calls, so
// it also builds against earlier releases.
//
// A seed does not fix the order in which goroutines run. The command exits with 1 if a check fails.
package main

import (
	"flag"
	"fmt"
	"log"
	"runtime"
	"testing"

	"railyard/internal/support/bubble"
	"railyard/internal/support/seeds"
)

// check runs a seed, and returns its figures and what is wrong with it, or nil.
func check(t *testing.T, seed uint64, logs bool) (figures string, problem error) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // protoactor's clusters in one process share a random source that has no lock
	bubble.Test(t, func(t *testing.T) {
		r := newRun(t, seed, logs)
		r.play()
		figures, problem = r.String(), r.judge()
	})
	return figures, problem
}

func main() {
	var chosen seeds.Range
	chosen.Flags(flag.CommandLine, 100)
	verbose := flag.Bool("v", false, "print the figures of each seed, and go on after a failure")
	logs := flag.Bool("logs", false, "print the nodes' warnings, and the changes of the cluster")
	testing.Init()
	flag.Parse()
	if flag.NArg() > 0 {
		log.Fatal("topics: invalid arguments; see --help")
	}
	run := func(t *testing.T) {
		failed, count := 0, 0
		for seed := range chosen.All() {
			if failed > 0 && !*verbose {
				break
			}
			count++
			if figures, problem := check(t, seed, *logs); problem != nil {
				failed++
				fmt.Printf("seed %d: %v (%s)\n", seed, problem, figures)
			} else if *verbose {
				fmt.Printf("ok %d: %s\n", seed, figures)
			}
		}
		if failed > 0 {
			t.Fatalf("%d of %d seeds failed", failed, count)
		}
		fmt.Printf("%d seeds passed\n", count)
	}
	testing.Main(nil, []testing.InternalTest{{Name: "topics", F: run}}, nil, nil)
}
