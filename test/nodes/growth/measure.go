package main

import (
	"encoding/json"
	"math"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"runtime/pprof"
	"syscall"
	"testing"
	"time"

	"railyard/internal/support/bubble"
)

// step is the cost of one part of a run.
type step struct {
	Name        string
	CPU         time.Duration
	Allocations uint64
	Heap        uint64 // the live bytes at its end
}

// work returns by what factor the work grows from the small size to the large one.
func (d dimension) work() float64 { return math.Pow(float64(d.large)/float64(d.small), d.power) }

// runHere runs a dimension, prints its steps, and ends the process with the nodes still running.
func runHere(d dimension, n int, profiles string) {
	runtime.GOMAXPROCS(1)
	debug.SetMemoryLimit(8 << 30)
	done := make(chan []step)
	go func() { // outside the bubble, to which the profiler does not belong
		if profiles != "" {
			check(pprof.StartCPUProfile(must(os.Create(filepath.Join(profiles, "cpu.pprof")))))
		}
		check(json.NewEncoder(os.Stdout).Encode(<-done))
		if profiles != "" {
			pprof.StopCPUProfile()
			check(pprof.WriteHeapProfile(must(os.Create(filepath.Join(profiles, "heap.pprof")))))
		}
		os.Exit(0)
	}()
	run := func(t *testing.T) {
		s := newSite(t.Context(), d)
		d.run(s, n)
		done <- s.steps
		done <- nil // it waits for the end of the process
	}
	test := func(t *testing.T) { bubble.Test(t, run) }
	if d.realTime {
		test = run
	}
	testing.Main(func(string, string) (bool, error) { return true, nil }, []testing.InternalTest{{Name: "growth", F: test}}, nil, nil)
}

// step measures f.
func (s *site) step(name string, f func()) {
	var before, after runtime.MemStats
	runtime.GC()
	percent := debug.SetGCPercent(-1)
	runtime.ReadMemStats(&before)
	began := cpuTime()
	f()
	cpu := cpuTime() - began
	debug.SetGCPercent(percent)
	runtime.GC()
	runtime.ReadMemStats(&after)
	s.steps = append(s.steps, step{name, cpu, after.Mallocs - before.Mallocs, after.HeapAlloc})
}

// count adds a step that has only a number to compare, which the report shows as its allocations.
func (s *site) count(name string, n int64) {
	s.steps = append(s.steps, step{Name: name, Allocations: uint64(n)})
}

func cpuTime() time.Duration {
	var u syscall.Rusage
	check(syscall.Getrusage(syscall.RUSAGE_SELF, &u))
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
