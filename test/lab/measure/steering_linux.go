package main

import (
	"flag"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"railyard/test/internal/nodeproc"
	"railyard/test/lab"
)

func steeringSuite() func(*report) {
	mbit := flag.Int64("mbit", 40, "rate of a healthy rail in Mbit/s")
	window := flag.Duration("time", 4*time.Second, "how long each cell is measured")
	parallel := flag.Int("parallel", 6, "cells that run at once")
	verbose := flag.Bool("v", false, "print the sender's rails and events for passing cells too")
	return func(r *report) {
		requireUsage(*mbit > 0 && *window > 0 && *parallel > 0, "-mbit, -time and -parallel must be positive")
		chosen := slices.DeleteFunc(cells(), func(c cell) bool { return !r.selects(c.String()) })
		results := runAll(chosen, settings{rate: *mbit * 1e6, window: *window}, *parallel)
		for _, c := range chosen {
			r.run(c.String(), func() {
				got, base := must(results[c]()), must(results[c.baseline()]())
				met := c.meets(got, base)
				r.expect(met, "throughput %.2fx  p99 %6.1f ms (alone %.1f)",
					got.PerSecond/base.PerSecond, got.P99.Seconds()*1e3, base.P99.Seconds()*1e3)
				if !met || *verbose {
					r.print("\t%s", strings.Join(got.Trace, "\n\t"))
				}
			})
		}
	}
}

// runAll starts the cells and their baselines in order. Each returned function waits for one of them.
func runAll(chosen []cell, s settings, parallel int) map[cell]func() (result, error) {
	results := make(map[cell]func() (result, error))
	var previous []chan struct{}
	for _, c := range chosen {
		for _, c := range []cell{c.baseline(), c} {
			if results[c] != nil {
				continue
			}
			before, done := previous, make(chan struct{})
			run := sync.OnceValues(func() (r result, err error) {
				defer close(done)
				if len(before) >= parallel {
					<-before[len(before)-parallel]
				}
				err = attempt(func() { r = c.run(s) })
				return r, err
			})
			results[c], previous = run, append(previous, done)
			go func() { _, _ = run() }() // the caller collects the result
		}
	}
	return results
}

// startSteering starts a node with a rail on each NIC.
func startSteering(s *site, side lab.Side, role steeringRole) *nodeproc.Process {
	config := nodeConfig{NoPolling: true, Steering: &role} // polling would starve other cells
	for nic := range s.Rails() {
		config.Rails = append(config.Rails, fmt.Sprint(nicName(nic), ":", port))
	}
	return s.start(side, config)
}

func (j job) run(client *nodeproc.Process) result {
	return callWithin(j.Skip+j.Window+2*patience, client, measureCommand, j)
}
