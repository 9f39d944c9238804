// Package traffic simulates actor messages among three to five nodes, on the production lobby, outbox, memory budget and session
// (endpoint/flow/outbound, endpoint/flow/inbound and endpoint/session). Time is virtual, and a seed reproduces a run.
//
//	go run ./test/sim traffic --seeds 1000
//	go run ./test/sim traffic --from 17 --seeds 1 --trace
//
// The seed selects one of fourteen profiles. In churn, nodes join, shut down, crash and restart, sessions break, and senders use several
// addresses for each node. In fairness, floods and a stuck actor compete with large messages. In cycles, actors block while they send to
// each other. In jobs, short-lived nodes flood a stuck actor. In claims, large messages compete for little memory. In control, stuck actors
// fill the windows beside a control actor and a future. In frozen, nodes freeze while they have credit. In light, a light sender
// shares a paused actor with floods. In floating, an address moves from node to node. In flushes, the jobs cannot wait, and flush.
// In patience, sends without a deadline meet slow and stuck actors. In sparse, nodes whose messages grow when they are decoded meet a
// congested link. In encoded, large messages grow at stuck actors, and in checkpoints, small ones. checks.go lists what must hold.
//
// The nodes here replace the locks, timers and goroutines of package endpoint with events. Each session has one rail that loses nothing:
// test/sim covers failover.
package traffic

import (
	"flag"
	"fmt"
	"io"
	"runtime/debug"

	"railyard/internal/support/seeds"
)

// Main runs the command. It returns 0 if all seeds pass, 1 if a checker fails, and 2 for bad arguments.
func Main(args []string, out io.Writer) int {
	flags := flag.NewFlagSet("traffic", flag.ContinueOnError)
	flags.SetOutput(out)
	var chosen seeds.Range
	chosen.Flags(flags, 300)
	name := flags.String("profile", "",
		"churn, fairness, cycles, jobs, claims, control, frozen, light, floating, flushes, patience, sparse, encoded or checkpoints "+
			"(default: by seed)")
	trace := flags.Bool("trace", false, "print every event")
	if flags.Parse(args) != nil {
		return 2
	}
	if *name != "" && profileNamed(*name) == nil || flags.NArg() > 0 {
		flags.Usage()
		return 2
	}
	debug.SetGCPercent(800) // worlds are short-lived, and their live heap is small
	var log io.Writer
	if *trace {
		log = out
	}
	var sum totals
	passed := 0
	for seed := range chosen.All() {
		w := newWorld(seed, profileNamed(*name), log)
		if v := w.run(); v != nil {
			fmt.Fprintf(out, "seed %d at %s: %s\nseen by: %s\n", seed, v.at, v.text, v.checker)
			return 1
		}
		sum.add(w.totals)
		passed++
	}
	fmt.Fprintf(out, "%d seeds passed: %+v\n", passed, sum)
	return 0
}
