// Command sharing checks that no transfer waits behind unrelated work to the same peer. It runs real nodes in virtual time.
//
//	go run ./test/nodes/sharing --seeds 300 -v
//
// A seed chooses the rails and the traffic of three experiments:
//
//   - pair: a kind of bulk, and a foreground of calls, puts, gets, messages or a stream, whose size is random or next to a threshold of the
//     library. The foreground is timed alone and beside the bulk, until its receiver has it. Then both run at full speed, and each must
//     get its share.
//   - mix: many transfers of random kinds and sizes, which are used in order. None may take more than about twice as long as in one queue.
//   - small: a steady load of up to 16 KiB beside bulk, which shares the rails with a flood, or yields if it is in the background.
//
// A seed does not fix the order in which goroutines run, so the majority of three runs decides. The command exits with 1 if a check fails.
package main

import (
	"flag"
	"fmt"
	"log"
	"testing"
	"testing/synctest"

	"railyard/internal/support/seeds"
)

// experiment is a run on a site of its own.
type experiment interface {
	fmt.Stringer
	// check runs it, and returns its figures and what is wrong with them, or "".
	check(t *testing.T) (measured, problem string)
}

// experiments returns those of a seed: all, or the one with the given name.
func experiments(seed uint64, only string) []experiment {
	byName := map[string]experiment{"pair": newScenario(seed), "mix": newMix(seed), "small": newSmallTraffic(seed)}
	if only == "" {
		return []experiment{byName["pair"], byName["mix"], byName["small"]}
	}
	if byName[only] == nil {
		log.Fatalf("sharing: unknown experiment %q; see --help", only)
	}
	return []experiment{byName[only]}
}

// verdict returns the result that two of three runs agree on. The figures of a single run vary by a sixth.
func verdict(t *testing.T, c experiment) (measured, problem string) {
	for passed, failed := 0, 0; passed < 2 && failed < 2; {
		synctest.Test(t, func(t *testing.T) { measured, problem = c.check(t) })
		if problem == "" {
			passed++
		} else {
			failed++
		}
	}
	return measured, problem
}

func main() {
	var chosen seeds.Range
	chosen.Flags(flag.CommandLine, 100)
	verbose := flag.Bool("v", false, "print the figures of each seed, and go on after a failure")
	only := flag.String("only", "", "run only this experiment: pair, mix or small")
	testing.Init()
	flag.Parse()
	if flag.NArg() > 0 {
		log.Fatal("sharing: invalid arguments; see --help")
	}
	run := func(t *testing.T) {
		failed, count := 0, 0
		for seed := range chosen.All() {
			if failed > 0 && !*verbose {
				break
			}
			count++
			for _, c := range experiments(seed, *only) {
				if measured, problem := verdict(t, c); problem != "" {
					failed++
					fmt.Printf("seed %d: %s (%v: %s)\n", seed, problem, c, measured)
				} else if *verbose {
					fmt.Printf("ok %d %v: %s\n", seed, c, measured)
				}
			}
		}
		if failed > 0 {
			t.Fatalf("%d experiments failed", failed)
		}
		fmt.Printf("%d seeds passed\n", count)
	}
	testing.Main(nil, []testing.InternalTest{{Name: "sharing", F: run}}, nil, nil)
}
