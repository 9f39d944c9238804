// Command cluster runs packages membership and grain on real nodes in virtual time.
//
//	go run ./test/nodes/cluster --seeds 300         3 to 7 members under joins, leaves, kills, cuts, partitions and saturated links
//	go run ./test/nodes/cluster --profile polling   joins, leaves and kills with a provider whose members learn of them at different times
//	go run ./test/nodes/cluster --profile site      reused addresses, a second cluster, jobs, links that half work, and mixed timeouts
//	go run ./test/nodes/cluster --profile scaling   a Quorum of 2 in clusters that grow, shrink, lose hosts, and split while members start
//	go run ./test/nodes/cluster --profile moves     ordinary busy grains (ordinary.go), and stuck ones at a Shutdown with a deadline
//	go run ./test/nodes/cluster --profile backlogs  joins and stops while grains have up to a minute of one-way jobs
//	go run ./test/nodes/cluster --profile logs      outages and stops while no node can write to its log
//	go run ./test/nodes/cluster --release v0.13.0   the same on the library of that release
//	go run ./test/nodes/cluster --jobs 3600         what an hour of short-lived clients leaves behind
//	go run ./test/nodes/cluster --disthash          protoactor's lookup, which must fail
//	go run ./test/nodes/cluster --members 50        how long a large cluster takes to form and to recover, and its idle traffic
//
// Its grains call each other, use Await, take seconds, stop when idle, and panic in their producer and their clean-up. Subscribers to
// topologies are slow, call grains or hang, and up to a hundred clients come and go.
//
// The profile "busy" moves grains that poll, stream, write behind, have timers and children, or send to themselves (shapes.go). Each must
// get its sender's messages without gaps, drop none while it runs, finish what it has accepted, and take no request after Stopping.
//
// At the site, no other cluster may answer a call, and the others must take over from a member without a quorum within three timeouts. A
// healthy history may log no warning, and nobody may dial a job. Its faults leave the members with a quorum connected to each other.
//
// It requires that no grain ever has two activations, that no confirmed write is lost, and that the members agree and all grains answer
// within 30 s of each repair. In planned changes no call may fail or be slow, and each stop must be quick and return nil. A majority must
// remove the others within twice the timeout, and never after a cut that is shorter than the timeout.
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
	"slices"
	"strings"
	"testing"

	"railyard/internal/support/bubble"
	"railyard/internal/support/seeds"
	"railyard/test/internal/earlier"
)

func main() {
	var chosen seeds.Range
	chosen.Flags(flag.CommandLine, 100)
	name := flag.String("profile", "",
		`"planned", "busy", "outages", "cuts", "leaves" or "restart" runs only such episodes; `+
			`"polling", "site", "scaling", "moves", "deadlines", "backlogs" and "logs" change the world; `+
			`"shifts", "crashes", "hosts" and "starts" are parts of "scaling"`)
	disthash := flag.Bool("disthash", false, "use protoactor's lookup")
	only := flag.String("shape", "", "the busy grains have only the shapes whose names contain this")
	members := flag.Int("members", 0, "run no seeds, but measure a cluster of this size")
	jobs := flag.Int("jobs", 0, "run no seeds, but so many short-lived clients, one a second")
	testing.Init()
	earlier.ParseFlags("test/nodes/cluster")
	profile, known := profiles[*name]
	if profile.moves {
		shapes = nil
	}
	shapes = slices.DeleteFunc(append(shapes, ordinary...), func(s shape) bool { return !strings.Contains(s.name, *only) })
	if flag.NArg() > 0 || len(shapes) == 0 || !known || *members != 0 && *members < 5 {
		log.Fatal("cluster: invalid arguments; see --help")
	}
	runtime.GOMAXPROCS(1) // protoactor's clusters in one process share a random source that has no lock
	debug.SetGCPercent(400)
	if profile.logs {
		go watchForLocks()
	}
	run := func(t *testing.T) {
		all := totals{faults: make(map[string]int)}
		count := 0
		for seed := range chosen.All() {
			count++
			bubble.Test(t, func(t *testing.T) {
				w := newWorld(seed, &all)
				w.disthash = *disthash
				w.profile = profile
				if profile.polling {
					w.registry = new(registry)
				}
				if profile.site {
					w.runSite(t)
				} else {
					w.run(t)
				}
			})
		}
		fmt.Printf("%d seeds passed: %s\n", count, &all)
	}
	if *members > 0 {
		run = func(t *testing.T) { bubble.Test(t, func(t *testing.T) { measure(t, *members) }) }
	}
	if *jobs > 0 {
		run = func(t *testing.T) { bubble.Test(t, func(t *testing.T) { measureJobs(t, *jobs) }) }
	}
	testing.Main(func(string, string) (bool, error) { return true, nil }, []testing.InternalTest{{Name: "cluster", F: run}}, nil, nil)
}
