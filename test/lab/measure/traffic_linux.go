package main

import (
	"slices"
	"time"

	"railyard/rail"
	"railyard/snapshot"
	"railyard/test/internal/nodeproc"
)

// This file is the parent's side of the traffic nodes, which the suites operator and stalls share.

// trafficRole makes a node accept puts and requests, and on command send them to its peer.
type trafficRole struct {
	Putters, PutSize, RequestSize int
	// Kind says what a request is. Each moves RequestSize bytes.
	Kind requestKind
	// Spinners is how many actors compute all the time.
	Spinners int
	// Callers is how many make requests, at least one.
	Callers int
	// A request begins at least Pause after the previous reply, and at least Period after the previous request.
	Pause, Period time.Duration
	// Echo also serves one plain TCP connection, on the first NIC of host B.
	Echo bool
}

type requestKind string

// The kinds of requests. The zero value is a call.
const (
	putRequest    requestKind = "put"
	getRequest    requestKind = "get"
	streamRequest requestKind = "stream" // a block of streamBlock bytes, and its confirmation
)

// wireBytes is what a node has written to its rails, and the part of it that it sent again to pass a late rail.
type wireBytes struct {
	All    float64 `json:"bytes_out"`
	Resent float64 `json:"message_copy_bytes"`
}

// The commands of a traffic node.
const (
	connectCommand nodeproc.Command[string, nodeproc.None] = "connect" // to an address
	drainCommand   nodeproc.Command[string, nodeproc.None] = "drain"   // a NIC
	undrainCommand nodeproc.Command[string, nodeproc.None] = "undrain"
	// loadCommand starts puts, and requests beside them: on the rails and, if its argument is true, on a TCP connection too.
	loadCommand nodeproc.Command[bool, nodeproc.None] = "load"
	// askCommand makes one request, and returns how long it took.
	askCommand   nodeproc.Command[nodeproc.None, time.Duration] = "ask"
	stateCommand nodeproc.Command[nodeproc.None, state]         = "state"
	// figuresCommand returns the figures since its previous call.
	figuresCommand nodeproc.Command[nodeproc.None, figures] = "figures"
)

// state has a node's rails, and its totals since the start.
type state struct {
	Bytes  int            // of completed puts
	Events map[string]int // by kind
	Rails  []snapshot.Rail
	Wire   wireBytes
}

// figures are what a node has measured in an interval.
type figures struct {
	Bytes           int
	Requests, Plain []time.Duration // latencies on the rails, and on the TCP connection
	Stall           time.Duration   // the longest time without a completed put, or without an answered request
	SlowestPut      time.Duration
	Failovers       map[int]time.Duration // the longest, by NIC
}

// stateOf returns the combined state of the nodes.
func stateOf(nodes ...*nodeproc.Process) state {
	sum := state{Events: map[string]int{}}
	for _, p := range nodes {
		s := call(p, stateCommand, nodeproc.None{})
		sum.Bytes += s.Bytes
		sum.Wire.All += s.Wire.All
		sum.Wire.Resent += s.Wire.Resent
		sum.Rails = append(sum.Rails, s.Rails...)
		for kind, n := range s.Events {
			sum.Events[kind] += n
		}
	}
	return sum
}

// figuresOf returns the figures of each node since the previous call.
func figuresOf(nodes ...*nodeproc.Process) (all []figures) {
	for _, p := range nodes {
		all = append(all, call(p, figuresCommand, nodeproc.None{}))
	}
	return all
}

func (s state) failovers() int {
	return s.Events["RailSuspect"] + s.Events["RailDown"] + s.Events["RailRetired"] + s.Events["RailRejoined"] + s.Events["RailNeverUp"]
}

func (s state) railsUp() int {
	return len(slices.DeleteFunc(s.Rails, func(r snapshot.Rail) bool { return r.State != rail.Up || r.OutOfService }))
}
