package main

import (
	"fmt"
	"os"
	"path/filepath"
	"time"
)

// starvation measures how long nodes wait for a CPU, so that a busy machine is not taken for a slow node. It maps each node's process
// to the run queue delay of its threads at the start.
type starvation map[int]map[string]time.Duration

// starvationOf begins to measure the nodes of some pairs.
func (r *run) starvationOf(pairs ...*pair) starvation {
	s := make(starvation)
	for _, p := range pairs {
		for _, h := range p.hosts {
			pid := r.nodes[h].PID()
			s[pid] = queueDelays(pid)
		}
	}
	return s
}

// total returns the sum, over the nodes, of the longest time that one of a node's threads has waited.
func (s starvation) total() (sum time.Duration) {
	for pid, before := range s {
		var longest time.Duration
		for thread, delay := range queueDelays(pid) {
			longest = max(longest, delay-before[thread])
		}
		sum += longest
	}
	return sum
}

// queueDelays returns nothing if the kernel keeps no scheduler statistics.
func queueDelays(pid int) map[string]time.Duration {
	delays := make(map[string]time.Duration)
	files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", pid))
	for _, file := range files {
		var running, waiting int64
		text, _ := os.ReadFile(file) // the thread may have ended
		if _, err := fmt.Sscan(string(text), &running, &waiting); err == nil {
			delays[file] = time.Duration(waiting)
		}
	}
	return delays
}

// flowsInTime is flows with a deadline that is extended by the time for which the pair's nodes wait for a CPU, up to patience.
func (r *run) flowsInTime(p *pair, since, deadline time.Time, starved starvation) bool {
	for extra := time.Duration(0); extra < patience; extra = starved.total() {
		left := time.Until(deadline.Add(extra))
		if left <= 0 && extra > 0 {
			return false
		}
		if r.flows(p, since, max(left, oracleAfter)) {
			return true
		}
		if starved.total() == 0 {
			return false
		}
	}
	return false
}
