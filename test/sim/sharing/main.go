// Command sharing checks that no transfer waits behind unrelated work to the same peer. It runs real nodes in virtual time.
//
//	go run ./test/sim/sharing --seeds 300 -v
//
// A seed chooses the rails, a kind of bulk, and a foreground: calls, puts, gets, messages or a stream, whose size is random or next to a
// threshold of the library. The foreground is timed alone and beside the bulk, until its receiver has it. Then both run at full speed, and
// each must get its share. A seed does not fix the order in which goroutines run. The command exits with 1 if a check fails.
package main

import (
	"flag"
	"fmt"
	"log"
	"testing"
	"testing/synctest"
)

func main() {
	from := flag.Uint64("from", 1, "the first seed")
	seeds := flag.Uint64("seeds", 100, "how many seeds to run")
	verbose := flag.Bool("v", false, "print the figures of each seed, and go on after a failure")
	testing.Init()
	flag.Parse()
	if flag.NArg() > 0 {
		log.Fatal("sharing: invalid arguments; see --help")
	}
	run := func(t *testing.T) {
		failed := 0
		for seed := *from; seed < *from+*seeds && (failed == 0 || *verbose); seed++ {
			c := newScenario(seed)
			var got figures
			synctest.Test(t, func(t *testing.T) { got = c.run(t) })
			if problem := c.judge(got); problem != "" {
				failed++
				fmt.Printf("seed %d: %s (%v: %v)\n", seed, problem, c, got)
			} else if *verbose {
				fmt.Printf("ok %d %v: %v\n", seed, c, got)
			}
		}
		if failed > 0 {
			t.Fatalf("%d seeds failed", failed)
		}
		fmt.Printf("%d seeds passed\n", *seeds)
	}
	testing.Main(nil, []testing.InternalTest{{Name: "sharing", F: run}}, nil, nil)
}
