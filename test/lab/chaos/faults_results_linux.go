package main

import (
	"fmt"
	"strings"
	"time"

	"railyard/internal/support/load"
)

// maxFailures bounds the failure texts that are kept. All failures are counted.
const maxFailures = 40

// results are the totals and failures of a run.
type results struct {
	Seed         uint64         `json:"seed"`
	Nodes        int            `json:"nodes"`
	Rails        int            `json:"rails"`
	Time         time.Duration  `json:"time"`
	Rounds       int            `json:"rounds"`
	Cuts         int            `json:"cuts"`
	ByKind       map[string]int `json:"by_kind"`
	Stops        int            `json:"stops"`
	Kills        int            `json:"kills"`
	RailFailures uint64         `json:"lives_lost"` // rail failures in the processes that were alive at the end
	Workloads    int            `json:"bouts"`
	Interrupted  int            `json:"orphans"` // workloads that a kill ended
	// Counted sums the workloads that both nodes finished, and Survivors the survivors' sides of the others.
	Counted   load.Counters `json:"counted"`
	Survivors load.Counters `json:"widowed"`
	Parting   load.Parting  `json:"parting"`
	// Strays are messages for a killed node that reached its successor.
	Strays uint64 `json:"strays"`
	// These six must be zero.
	Lost           uint64 `json:"lost"`
	Doubled        uint64 `json:"doubled"`
	Reordered      uint64 `json:"reordered"`
	Corrupted      uint64 `json:"corrupted"`
	LateWrites     uint64 `json:"late_writes"`
	EndpointErrors uint64 `json:"endpoint_errors"`
	// Health has the usage of each node's current process after each round, by name.
	Health   map[string][]usage `json:"health"`
	Wrong    int                `json:"wrong"`
	Failures []string           `json:"failures"`
}

func (r *results) fail(format string, args ...any) {
	r.Wrong++
	if len(r.Failures) < maxFailures {
		r.Failures = append(r.Failures, fmt.Sprintf(format, args...))
	}
}

// namedReport is a node's name with its last report on a workload.
type namedReport struct {
	who string
	report
}

// addFinished checks and adds a workload that both nodes finished.
func (r *results) addFinished(name string, ends [2]namedReport) {
	r.Workloads++
	sum := ends[0].Report.Counters.Add(ends[1].Report.Counters)
	for _, broken := range sum.Broken() {
		if !strings.HasPrefix(broken, "load:") { // a workload that began late in a round may not have sent anything
			r.fail("%s: %s", name, broken)
		}
	}
	if sum.Unknown > 0 {
		r.fail("%s: the outcome of %d puts is unknown although no node was killed", name, sum.Unknown)
	}
	for _, e := range ends {
		if e.Ended+e.Terminated > 0 {
			r.fail("%s: at %s the endpoint ended %d times and the watcher was notified %d times although no node was killed",
				name, e.who, e.Ended, e.Terminated)
		}
		r.addNotes(name, e.Report.Notes)
	}
	r.Lost += sum.Lost()
	r.Counted = r.Counted.Add(sum)
	r.addViolations(sum)
}

// maxInMailboxes bounds the messages that a killed process had acknowledged but not yet processed.
const maxInMailboxes = 100

// addSurvivor checks and adds a workload whose other node was killed.
func (r *results) addSurvivor(name string, e namedReport) {
	r.Workloads++
	r.Interrupted++
	c, p := e.Report.Counters, e.Parting
	if ended := c.Completed + c.Canceled + c.Revoked + c.Unknown; ended != c.Puts {
		r.fail("%s: of %d puts of the survivor %s %d ended", name, c.Puts, e.who, ended)
	}
	if p.Holes+p.Lies > 0 {
		r.fail("%s: at the survivor %s %d messages were skipped, and %d that were reported as not delivered had come", name, e.who, p.Holes,
			p.Lies)
	}
	if e.Ended != 1 || e.Terminated != 1 {
		r.fail("%s: the survivor %s was told of the end of the endpoint %d times, its watcher %d times", name, e.who, e.Ended, e.Terminated)
	}
	for _, n := range []struct {
		what string
		n    uint64
	}{{"doubled", c.Doubled}, {"reordered", c.Reordered}, {"corrupted", c.Corrupted}, {"late writes", c.LateWrites},
		{"endpoint errors", c.EndpointErrors}} {
		if n.n > 0 {
			r.fail("%s: %s at the survivor %s: %d", name, n.what, e.who, n.n)
		}
	}
	r.Lost += p.Holes
	r.addNotes(name, e.Report.Notes)
	r.Survivors = r.Survivors.Add(c)
	r.Parting = load.Parting{Holes: r.Parting.Holes + p.Holes, Silent: r.Parting.Silent + p.Silent, Lies: r.Parting.Lies + p.Lies,
		Reported: r.Parting.Reported + p.Reported}
	r.addViolations(c)
}

// checkUnreported checks the messages that were neither processed nor reported. Each must have reached a successor, or been in a
// killed node's mailbox.
func (r *results) checkUnreported() {
	if p := r.Parting; p.Silent > r.Strays+uint64(r.Interrupted)*maxInMailboxes {
		r.fail("%d messages to nodes that died were neither processed nor reported; the limit is %d strays, "+
			"plus %d for each of %d kills", p.Silent, r.Strays, maxInMailboxes, r.Interrupted)
		r.Lost += p.Silent - r.Strays
	}
}

func (r *results) addViolations(c load.Counters) {
	r.Doubled += c.Doubled
	r.Reordered += c.Reordered
	r.Corrupted += c.Corrupted
	r.LateWrites += c.LateWrites
	r.EndpointErrors += c.EndpointErrors
}

func (r *results) addNotes(name string, notes []string) {
	for _, n := range notes {
		if len(r.Failures) < maxFailures {
			r.Failures = append(r.Failures, name+": "+n)
		}
	}
}

// bytes returns the size of all completed puts.
func (r *results) bytes() uint64 { return r.Counted.PutBytes + r.Survivors.PutBytes }
