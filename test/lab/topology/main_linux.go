package main

import (
	"flag"
	"fmt"
	"iter"
	"log"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"railyard/internal/support/seeds"
	"railyard/test/internal/earlier"
	"railyard/test/internal/nodeproc"
	"railyard/test/lab"
)

func main() {
	nodeproc.Serve(startNode)
	var chosen seeds.Range
	chosen.Flags(flag.CommandLine, 10)
	parallel, verbose := flag.Int("parallel", 10, "seeds that run at once"), flag.Bool("v", false, "print the trace of every seed")
	only := flag.String("only", "", "run only these seeds, separated by commas")
	earlier.ParseFlags("test/lab/topology")
	list, err := seedList(&chosen, *only)
	if err != nil {
		log.Fatal(err)
	}
	if err := lab.Enter(); err != nil {
		log.Fatal(err)
	}
	var total tally
	count, failed := 0, 0
	playAll(list, *parallel, func(r *run, err error) {
		count++
		total.add(r.tally)
		if err != nil || *verbose {
			fmt.Print(r.trace.String())
		}
		if err != nil {
			failed++
			fmt.Printf("FAIL %v: %v\n", r.spec, err)
		} else {
			fmt.Printf("ok %v: longest stall %v\n", r.spec, r.tally.worst.Round(time.Millisecond))
		}
	})
	fmt.Printf("%d seeds, %d failed\n%v\n", count, failed, total)
	if failed > 0 {
		os.Exit(1)
	}
}

func seedList(chosen *seeds.Range, only string) (iter.Seq[uint64], error) {
	if only == "" {
		return chosen.All(), nil
	}
	var list []uint64
	for text := range strings.SplitSeq(only, ",") {
		seed, err := strconv.ParseUint(text, 10, 64)
		if err != nil {
			return nil, fmt.Errorf("-only: %w", err)
		}
		list = append(list, seed)
	}
	return slices.Values(list), nil
}

// startGap spreads the starts of the first seeds, which take more CPU than the rest of a run.
const startGap = 400 * time.Millisecond

// playAll runs seeds side by side, and calls done for one at a time.
func playAll(list iter.Seq[uint64], parallel int, done func(*run, error)) {
	var group sync.WaitGroup
	var mu sync.Mutex
	next := make(chan uint64)
	for range max(parallel, 1) {
		group.Go(func() {
			for seed := range next {
				r := newRun(generate(seed))
				err := r.play(r.script)
				mu.Lock()
				done(r, err)
				mu.Unlock()
			}
		})
	}
	for seed := range list {
		next <- seed
		time.Sleep(startGap)
	}
	close(next)
	group.Wait()
}

// tally counts what the runs have exercised.
type tally struct {
	events, partitions, counted      int
	unplugged, drained, refused      int
	survived, critical, quiet, moves int
	remeasured, explained            int
	deaths, services                 int
	worst                            time.Duration
}

func (t *tally) add(u tally) {
	*t = tally{t.events + u.events, t.partitions + u.partitions, t.counted + u.counted,
		t.unplugged + u.unplugged, t.drained + u.drained, t.refused + u.refused,
		t.survived + u.survived, t.critical + u.critical, t.quiet + u.quiet, t.moves + u.moves,
		t.remeasured + u.remeasured, t.explained + u.explained, t.deaths + u.deaths, t.services + u.services, max(t.worst, u.worst)}
}

func (t tally) String() string {
	return fmt.Sprintf("%d healthy sessions raised no alert; %d counter checks\n"+
		"requests followed %d floating addresses that moved, %d whose owner died, and %d service addresses\n"+
		"%d NICs unplugged, %d of them drained and %d refused; check was right that %d sessions survive and that %d do not\n"+
		"%d drains were repeated because a rail counted as degraded; %d stalls and failovers were explained by waits for a CPU\n"+
		"%d random events, %d left no path; longest stall with a path %v",
		t.quiet, t.counted, t.moves, t.deaths, t.services, t.unplugged, t.drained, t.refused, t.survived, t.critical,
		t.remeasured, t.explained, t.events, t.partitions, t.worst.Round(time.Millisecond))
}
