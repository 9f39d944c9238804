// Package fleet simulates three to five nodes that join, leave, restart, lose NICs and drain them. Every pair of nodes runs the product's
// rail sets (endpoint/railset), sessions and failure detectors on a virtual clock, so path reports, rail lists and drain
// confirmations travel as real frames over links that delay, stall and reset. A seed determines the whole run.
//
//	go run ./test/sim fleet --seeds 200
//	go run ./test/sim fleet --from 17 --seeds 1 --trace
//
// The endpoint actor (endpoint.go), the rail actors (rail.go) and the handshake's I/O (handshake.go) are models. Links have no
// bandwidth limit and hosts have no routing tables, so slow siblings and forbidden routes do not occur.
//
// scenario.go has the story of a run. The checkers are in check_*.go; they compare what crosses the links with what the nodes were
// configured and asked to do.
package fleet

import (
	"flag"
	"fmt"
	"io"

	"railyard/internal/support/seeds"
)

// Main runs the command. It returns 0 if all seeds pass, 1 if a checker fails, and 2 for bad arguments.
func Main(args []string, out io.Writer) int {
	flags := flag.NewFlagSet("fleet", flag.ContinueOnError)
	flags.SetOutput(out)
	var chosen seeds.Range
	chosen.Flags(flags, 100)
	trace := flags.Bool("trace", false, "print every fault, event and action")
	if flags.Parse(args) != nil {
		return 2
	}
	if flags.NArg() > 0 {
		fmt.Fprintln(out, "fleet: there are no other arguments than flags")
		return 2
	}
	total := make(tally)
	for seed := range chosen.All() {
		w := newWorld(seed, total)
		if *trace {
			w.trace = out
		}
		if v := w.play(); v != nil {
			fmt.Fprintf(out, "seed %d at %s: %s\nseen by: %s\nreplay: go run ./test/sim fleet --from %[1]d --seeds 1 --trace\n",
				seed, v.at, v.text, v.checker)
			return 1
		}
		total["seeds passed"]++
	}
	fmt.Fprint(out, total)
	return 0
}
