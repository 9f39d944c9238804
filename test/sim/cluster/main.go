// Command cluster runs packages membership and grain on real nodes in virtual time.
//
//	go run ./test/sim/cluster --seeds 300         3 to 7 members under joins, leaves, kills, cuts, partitions and saturated links
//	go run ./test/sim/cluster --profile polling   joins, leaves and kills with a provider whose members learn of them at different times
//	go run ./test/sim/cluster --disthash          protoactor's lookup, which must fail
//	go run ./test/sim/cluster --members 50        how long a large cluster takes to form and to recover, and its idle traffic
//
// It requires that no grain ever has two activations, that no confirmed write is lost, and that the members agree and all grains answer
// within 30 s of each repair. A mild fault must fail no call, and a majority must go on while the others are away.
//
// A seed fixes the faults, but not the order in which goroutines run. If a check fails, it therefore prints the whole trace of that
// run, and exits with 1.
package main

import (
	"flag"
	"fmt"
	"log"
	"runtime"
	"runtime/debug"
	"testing"

	"railyard/internal/support/bubble"
)

func main() {
	from := flag.Uint64("from", 1, "the first seed")
	seeds := flag.Uint64("seeds", 100, "how many seeds to run")
	profile := flag.String("profile", "", `"polling" replaces package membership by a provider that polls a registry`)
	disthash := flag.Bool("disthash", false, "use protoactor's lookup")
	members := flag.Int("members", 0, "run no seeds, but measure a cluster of this size")
	testing.Init()
	flag.Parse()
	if flag.NArg() > 0 || *profile != "" && *profile != "polling" || *members != 0 && *members < 5 {
		log.Fatal("cluster: invalid arguments; see --help")
	}
	runtime.GOMAXPROCS(1) // protoactor's clusters in one process share a random source that has no lock
	debug.SetGCPercent(400)
	run := func(t *testing.T) {
		all := totals{faults: make(map[string]int)}
		for seed := *from; seed < *from+*seeds; seed++ {
			bubble.Test(t, func(t *testing.T) {
				w := newWorld(seed, &all)
				w.disthash = *disthash
				if *profile == "polling" {
					w.registry = new(registry)
				}
				w.run(t)
			})
		}
		fmt.Printf("%d seeds passed: %s\n", *seeds, &all)
	}
	if *members > 0 {
		run = func(t *testing.T) { bubble.Test(t, func(t *testing.T) { measure(t, *members) }) }
	}
	testing.Main(func(string, string) (bool, error) { return true, nil }, []testing.InternalTest{{Name: "cluster", F: run}}, nil, nil)
}
