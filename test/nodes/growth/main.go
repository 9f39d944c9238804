// Command growth reports how the cost of a node grows with the size of its work, and with the work of other peers.
//
//	go run ./test/nodes/growth                    all dimensions; it takes some minutes and 4 GiB
//	go run ./test/nodes/growth --only 'release'   those whose names match
//	go run ./test/nodes/growth --release v0.13.0  the same on the library of that release
//
// Each dimension runs at two sizes, each in a process of its own with one processor, on in-memory rails and in virtual time. The figures
// are those of all nodes together. The collector does not run during a step, since its cost depends on the whole heap.
//
// A step is too steep if its CPU time or its allocations grow more than twice as fast as its work. A dimension may have a higher bound,
// with a reason. The program exits with 1 if a step is too steep. Since CPU times vary, CI only reports them: .ci/run --report growth.
package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"testing"
	"time"

	"railyard/internal/support/figure"
	"railyard/test/internal/earlier"
)

// dimension is one way in which work can grow.
type dimension struct {
	name         string
	small, large int
	rails        int
	buffer       int // of each connection, if not 64 KiB; sockets have 4 MiB, which many peers could not afford here
	// power relates the work to the size n: it is n^power. It is 0 if n counts the work of other peers.
	power    float64
	realTime bool
	exempt   exemption
	run      func(s *site, n int)
}

// usualBound is how many times as fast as its work a cost may grow.
const usualBound = 2

// exemption gives a dimension a higher bound. One without a bound allows nothing more.
type exemption struct {
	bound  float64
	reason string
}

var dimensions = slices.Concat(transfers, memory, calls, peers, clusters)

func main() {
	only := flag.String("only", "", "run the dimensions whose names match this")
	size := flag.Int("size", 0, "run one dimension at this size, in this process, and print its steps as JSON")
	runs := flag.Int("runs", 1, "how often to run each size; the lowest figures count")
	profiles := flag.String("profiles", "", "with --size, write cpu.pprof and heap.pprof to this directory")
	testing.Init()
	earlier.ParseFlags("test/nodes/growth")
	match, err := regexp.Compile(*only)
	chosen := slices.DeleteFunc(dimensions, func(d dimension) bool { return err != nil || !match.MatchString(d.name) })
	if flag.NArg() > 0 || len(chosen) == 0 || *runs < 1 || *size != 0 && len(chosen) > 1 {
		log.Fatal("growth: invalid arguments; see --help")
	}
	if *size != 0 {
		runHere(chosen[0], *size, *profiles)
		return
	}
	failed := 0
	for _, d := range chosen {
		small, errSmall := measure(d, d.small, *runs)
		large, errLarge := measure(d, d.large, *runs)
		if err := errors.Join(errSmall, errLarge); err != nil {
			fmt.Printf("%s: FAILED: %v\n", d.name, err)
			failed++
			continue
		}
		failed += report(os.Stdout, d, small, large)
	}
	if failed > 0 {
		log.Fatalf("growth: %d steps are too steep, or have failed", failed)
	}
}

// measure runs a dimension in other processes.
func measure(d dimension, size, runs int) (lowest []step, err error) {
	program, err := os.Executable()
	if err != nil {
		return nil, err
	}
	for range runs {
		cmd := exec.Command(program, "--only", "^"+regexp.QuoteMeta(d.name)+"$", "--size", strconv.Itoa(size))
		cmd.Stderr = os.Stderr
		out, err := cmd.Output()
		if err != nil {
			return nil, fmt.Errorf("at size %d: %w\n%s", size, err, out)
		}
		var steps []step
		if err := json.NewDecoder(bytes.NewReader(out)).Decode(&steps); err != nil {
			return nil, err
		}
		for i, s := range lowest {
			steps[i].CPU, steps[i].Allocations = min(steps[i].CPU, s.CPU), min(steps[i].Allocations, s.Allocations)
		}
		lowest = steps
	}
	return lowest, nil
}

// Smaller figures are mostly noise and the nodes' upkeep, so growth is counted from these on.
const (
	leastCPU         = 5 * time.Millisecond
	leastAllocations = 1000
)

// report prints a line for each step of a dimension, and returns how many are too steep.
func report(w io.Writer, d dimension, small, large []step) (steep int) {
	work := d.work()
	fmt.Fprintf(w, "%s, %d / %d (work × %.3g)\n", d.name, d.small, d.large, work)
	for i, s := range small {
		l, verdict, name := large[i], "", d.name+", "+s.Name
		cpu, cpuOK := d.check(name+": CPU ms", s.CPU.Seconds()*1e3, l.CPU.Seconds()*1e3, leastCPU.Seconds()*1e3)
		allocations, allocationsOK := d.check(name+": allocations", float64(s.Allocations), float64(l.Allocations), leastAllocations)
		switch {
		case !cpuOK || !allocationsOK:
			verdict = "  TOO STEEP"
			steep++
		case max(cpu, allocations) > usualBound*work:
			verdict = "  steep: " + d.exempt.reason
		}
		fmt.Fprintf(w, "  %-22s CPU %7.3f / %7.3f s × %-6.1f allocations %8d / %9d × %-6.1f heap %4d / %4d MB%s\n",
			s.Name, s.CPU.Seconds(), l.CPU.Seconds(), cpu, s.Allocations, l.Allocations, allocations, s.Heap/1e6, l.Heap/1e6, verdict)
	}
	return steep
}

// check returns by what factor a cost has grown, and whether that is within the dimension's bound. The figure is the cost at the large
// size, since a lower cost at the small size would make the factor look worse.
func (d dimension) check(name string, small, large, least float64) (factor float64, ok bool) {
	small = max(small, least)
	limit := small * d.work() * max(usualBound, d.exempt.bound)
	return large / small, figure.Figure{Name: name, Value: large, Limit: limit, Noise: least}.Check()
}
