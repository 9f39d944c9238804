package snapshot

import (
	"errors"
	"slices"
	"sync"
	"time"

	"railyard/internal/base/cause"
	"railyard/rail"
	"railyard/supervision"
)

// Event is an entry of a node's event log.
type Event struct {
	// Sequence numbers the events from 1. A gap means that some were omitted.
	Sequence   uint64    `json:"sequence"`
	At         time.Time `json:"at"`
	Kind       string    `json:"kind"`
	Peer       string    `json:"peer,omitempty"`
	Rail       uint32    `json:"rail"`
	Local      string    `json:"local,omitempty"`
	Remote     string    `json:"remote,omitempty"`
	Generation uint64    `json:"generation,omitempty"`
	Cause      string    `json:"cause,omitempty"`
	GapMs      float64   `json:"gap_ms,omitempty"`
	OutageMs   float64   `json:"outage_ms,omitempty"`
	InFlight   uint64    `json:"in_flight_bytes,omitempty"`
	Rerouted   uint64    `json:"rerouted_bytes,omitempty"`
	Missed     uint64    `json:"missed,omitempty"`
	StallMs    float64   `json:"stall_ms,omitempty"`
}

// How much a Log keeps, and shows at a time.
const (
	keptEvents    = 1000
	keptFailovers = 500

	ShownEvents    = 60
	ShownFailovers = 30
)

// Log retains a node's recent events, and groups them into failovers in order of failure. The zero value is ready, and safe for
// concurrent use.
type Log struct {
	mu        sync.Mutex
	sequence  uint64
	events    []Event
	failovers []*failure
	// open has the failures that wait for an event. silences has each rail's latest timeout, until the rail goes down.
	open, silences map[railName]*failure
}

func milliseconds(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }

// causeOf returns the text of an event's cause. It leaves out the rail and the generation, which the entry names.
func causeOf(e rail.Event) string {
	if failure, ok := errors.AsType[*supervision.Failure](e.Cause); ok && failure.Err != nil && e.Local != "" {
		return cause.Brief(failure.Err).Error()
	}
	return e.Cause.Error()
}

// Take adds an event.
func (l *Log) Take(e rail.Event) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.sequence++
	entry := Event{
		Sequence: l.sequence, At: e.At, Kind: e.Kind.String(), Peer: e.Peer, Rail: uint32(e.Rail), Local: e.Local, Remote: e.Remote,
		Generation: uint64(e.Generation), GapMs: milliseconds(e.Gap), OutageMs: milliseconds(e.Outage),
		InFlight: e.InFlight, Rerouted: e.Rerouted, Missed: e.Missed, StallMs: milliseconds(e.Stall),
	}
	if e.Cause != nil {
		entry.Cause = causeOf(e)
	}
	if len(l.events) == keptEvents {
		l.events = l.events[:copy(l.events, l.events[keptEvents/4:])]
	}
	l.events = append(l.events, entry)
	l.follow(e, entry)
}

// Fill puts the newest events and failovers into a snapshot. If that shows a peer without a working rail, each of its silent rails gets
// a failover.
func (l *Log) Fill(n *Node) {
	l.mu.Lock()
	defer l.mu.Unlock()
	n.Events = slices.Clone(l.events[max(0, len(l.events)-ShownEvents):])
	if n.Events == nil {
		n.Events = []Event{}
	}
	for i := range n.Endpoints {
		l.listIfCutOff(&n.Endpoints[i])
	}
	n.Failovers = make([]Failover, 0, ShownFailovers)
	for _, f := range l.failovers[max(0, len(l.failovers)-ShownFailovers):] {
		n.Failovers = append(n.Failovers, f.Failover)
	}
}

// Follow takes events until the channel is closed.
func (l *Log) Follow(events <-chan rail.Event) {
	for e := range events {
		l.Take(e)
	}
}
