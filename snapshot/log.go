package snapshot

import (
	"errors"
	"slices"
	"sync"
	"time"

	"railyard/internal/base/cause"
	"railyard/rail"
	"railyard/supervision"
	"railyard/wire"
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

// Failover is one rail failure, from detection to recovery. If all rails to a peer fall silent and return, none has failed, and the
// outage has one entry, for the rail that answers first.
type Failover struct {
	At         time.Time `json:"at"`
	Peer       string    `json:"peer"`
	Rail       uint32    `json:"rail"`
	Local      string    `json:"local"`
	Remote     string    `json:"remote"`
	Generation uint64    `json:"generation"`
	Cause      string    `json:"cause"`
	InFlight   uint64    `json:"in_flight_bytes"`
	// GapMs is how long it took to retire the connection, or nil until then. Rerouted counts the retransmitted bytes.
	GapMs    *float64 `json:"gap_ms"`
	Rerouted uint64   `json:"rerouted_bytes"`
	// OutageMs is how long the rail was down, or nil while it still is.
	OutageMs *float64 `json:"outage_ms"`
	// Ended reports that tracking stopped before the rail recovered, usually because the session ended.
	Ended bool `json:"ended,omitempty"`
	// StallMs is the part of GapMs for which traffic waited. It is nil while that is.
	StallMs *float64 `json:"stall_ms,omitempty"`
}

const allSilent = "no answer on any rail"

// over says that nothing more will come of it.
func (f *Failover) over() bool { return f.Ended || f.GapMs != nil && f.OutageMs != nil }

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
	failovers []*Failover
	open      map[railName]*Failover
}

type railName struct {
	peer string
	rail wire.RailID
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

// follow sees failovers through.
func (l *Log) follow(e rail.Event, entry Event) {
	if e.Missed > 0 { // among what was missed may be the end of any of them
		l.endAll("")
	}
	name := railName{e.Peer, e.Rail}
	f := l.open[name]
	switch e.Kind {
	case rail.RailDown:
		if f != nil {
			f.Ended = true
		}
		l.begin(name, entry)
	case rail.RailRetired:
		if f != nil && f.Generation == entry.Generation {
			f.GapMs, f.Rerouted = &entry.GapMs, entry.Rerouted
			f.StallMs = &entry.StallMs
			l.settle(name, f)
		}
	case rail.RailTrusted:
		if e.Stall > 0 {
			l.keep(&Failover{At: e.At.Add(-e.Stall), Peer: e.Peer, Rail: entry.Rail, Local: e.Local, Remote: e.Remote,
				Generation: entry.Generation, Cause: allSilent, GapMs: &entry.StallMs, OutageMs: &entry.StallMs, StallMs: &entry.StallMs})
		}
	case rail.RailRejoined:
		if f != nil {
			f.OutageMs = &entry.OutageMs
			l.settle(name, f)
		}
	case rail.RailEnded, rail.RailGaveUp:
		if f != nil {
			f.Ended = true
			delete(l.open, name)
		}
	case rail.EndpointDown:
		l.endAll(e.Peer)
	default: // no part of a failover
	}
}

func (l *Log) begin(name railName, e Event) {
	f := &Failover{At: e.At, Peer: e.Peer, Rail: e.Rail, Local: e.Local, Remote: e.Remote, Generation: e.Generation,
		Cause: e.Cause, InFlight: e.InFlight}
	if l.open == nil {
		l.open = make(map[railName]*Failover)
	}
	l.open[name] = f
	if r := l.retired(e); r != nil {
		f.GapMs, f.Rerouted = &r.GapMs, r.Rerouted
		f.StallMs = &r.StallMs
	}
	l.keep(f)
}

func (l *Log) keep(f *Failover) {
	if len(l.failovers) == keptFailovers {
		for _, old := range l.failovers[:keptFailovers/4] { // one that began after its peer's EndpointDown is never closed
			if name := (railName{old.Peer, wire.RailID(old.Rail)}); l.open[name] == old {
				delete(l.open, name)
			}
		}
		l.failovers = l.failovers[:copy(l.failovers, l.failovers[keptFailovers/4:])]
	}
	l.failovers = append(l.failovers, f)
}

// retired gives the event that other rails carry what a lost generation had; nil: it is still to come. Endpoint and rail tell of their
// halves by themselves, and either may be first.
func (l *Log) retired(lost Event) *Event {
	for _, e := range slices.Backward(l.events) {
		if e.Kind == rail.RailRetired.String() && e.Peer == lost.Peer && e.Rail == lost.Rail && e.Generation == lost.Generation {
			return &e
		}
	}
	return nil
}

func (l *Log) settle(name railName, f *Failover) {
	if f.over() {
		delete(l.open, name)
	}
}

// endAll gives up what is open with a peer; "": with all of them.
func (l *Log) endAll(peer string) {
	for name, f := range l.open {
		if peer == "" || name.peer == peer {
			f.Ended = true
			delete(l.open, name)
		}
	}
}

// Fill puts the newest events and failovers into a snapshot, and an open one for each of its peers whose rails are all silent.
func (l *Log) Fill(n *Node) {
	l.mu.Lock()
	defer l.mu.Unlock()
	n.Events = slices.Clone(l.events[max(0, len(l.events)-ShownEvents):])
	if n.Events == nil {
		n.Events = []Event{}
	}
	n.Failovers = make([]Failover, 0, ShownFailovers)
	for _, f := range l.failovers[max(0, len(l.failovers)-ShownFailovers):] {
		n.Failovers = append(n.Failovers, *f)
	}
	for i := range n.Endpoints {
		e := &n.Endpoints[i]
		suspect := slices.IndexFunc(e.Rails, func(r Rail) bool { return r.State == rail.Suspect })
		if suspect >= 0 && !slices.ContainsFunc(e.Rails, func(r Rail) bool { return r.Working() }) {
			r := &e.Rails[suspect]
			n.Failovers = append(n.Failovers, Failover{At: n.At.Add(-time.Duration(r.Since) * time.Millisecond), Peer: e.Peer, Rail: r.ID,
				Local: r.Local, Remote: r.Remote, Generation: r.Generation, Cause: allSilent, InFlight: r.InFlight})
		}
	}
	n.Failovers = n.Failovers[max(0, len(n.Failovers)-ShownFailovers):]
}

// Follow takes events until the channel is closed.
func (l *Log) Follow(events <-chan rail.Event) {
	for e := range events {
		l.Take(e)
	}
}
