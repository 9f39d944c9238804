package snapshot

import (
	"errors"
	"slices"
	"time"

	"railyard/rail"
	"railyard/supervision"
)

// Failover is one rail failure, from the rail's first timeout or error to its recovery. A rail that falls silent and answers again has
// not failed, unless all rails to the peer were silent: then each has an entry.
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

// over reports whether no further event will change it.
func (f *Failover) over() bool { return f.Ended || f.GapMs != nil && f.OutageMs != nil }

// maxSilences bounds Log.silences, which keeps a timeout that is published after the end of its session.
const maxSilences = 1 << 14

type railName struct {
	peer string
	rail uint32
}

// failure is a Failover that the log follows. It begins as a silence, which is listed only once it has turned out to be a failure.
type failure struct {
	Failover
	listed bool
	// downAt is when the connection failed, and answeredAt when a silent rail worked again.
	downAt, answeredAt time.Time
}

func (f *failure) name() railName { return railName{f.Peer, f.Rail} }

func (f *failure) silent() bool { return f != nil && f.answeredAt.IsZero() }

func failureOf(e Event) *failure {
	return &failure{Failover: Failover{At: e.At, Peer: e.Peer, Rail: e.Rail, Local: e.Local, Remote: e.Remote, Generation: e.Generation,
		Cause: allSilent, InFlight: e.InFlight}}
}

// follow updates the failovers with an event.
func (l *Log) follow(e rail.Event, entry Event) {
	if l.open == nil {
		l.open, l.silences = make(map[railName]*failure), make(map[railName]*failure)
	}
	if e.Missed > 0 || len(l.silences) >= maxSilences { // what was missed may include the end of any of them
		l.end(func(railName) bool { return true })
	}
	name := railName{e.Peer, entry.Rail}
	f := l.open[name]
	switch e.Kind {
	case rail.RailSuspect:
		l.answered(name, e.At)
		l.silences[name] = failureOf(entry)
	case rail.RailTrusted, rail.RailUp:
		l.answered(name, e.At)
		if e.Stall > 0 {
			l.listOutage(e.Peer, e.At.Add(-e.Stall), &entry.StallMs)
		}
	case rail.RailDown:
		l.down(name, entry)
	case rail.RailRetired:
		if f != nil && f.Generation == entry.Generation {
			f.retire(&entry)
			l.settle(f)
		}
	case rail.RailRejoined:
		if f != nil {
			f.OutageMs = new(milliseconds(f.downAt.Sub(f.At)) + entry.OutageMs)
			l.settle(f)
		}
	case rail.RailEnded, rail.RailGaveUp:
		l.end(func(other railName) bool { return other == name })
	case rail.EndpointDown:
		if !errors.Is(e.Cause, supervision.ErrGoodbye) { // a goodbye is an answer
			l.listOutage(e.Peer, e.At, nil)
		}
		l.end(func(other railName) bool { return other.peer == e.Peer })
	default: // no part of a failover
	}
}

// answered ends a rail's silence. No traffic has waited for it, unless listOutage says so.
func (l *Log) answered(name railName, at time.Time) {
	if f := l.silences[name]; f.silent() {
		f.answeredAt, f.OutageMs = at, new(milliseconds(at.Sub(f.At)))
		if f.GapMs == nil {
			f.GapMs, f.StallMs = new(0.0), new(0.0)
		}
	}
}

// listOutage lists a peer's rails that were silent at any time after since. That includes one that has answered a moment ago, since
// rails publish their events independently. stall is how long traffic has waited, or nil if that is unknown.
func (l *Log) listOutage(peer string, since time.Time, stall *float64) {
	for name, f := range l.silences {
		if name.peer == peer && (f.silent() || f.answeredAt.After(since)) {
			l.list(f)
			if stall != nil {
				f.GapMs, f.StallMs = stall, stall
			}
		}
	}
}

// listIfCutOff lists the silent rails of a peer that has no working one.
func (l *Log) listIfCutOff(e *Endpoint) {
	if slices.ContainsFunc(e.Rails, func(r Rail) bool { return r.Working() }) {
		return
	}
	for i := range e.Rails {
		if f := l.silences[railName{e.Peer, e.Rails[i].ID}]; f.silent() {
			l.list(f)
		}
	}
}

// down begins a failure, or continues the silence that has led to it.
func (l *Log) down(name railName, e Event) {
	if old := l.open[name]; old != nil {
		old.Ended = true
	}
	f := l.silences[name]
	if !f.silent() || f.Generation != e.Generation {
		l.answered(name, e.At)
		f = failureOf(e)
	}
	delete(l.silences, name)
	if !f.listed {
		f.Cause = e.Cause
	}
	f.downAt, f.InFlight, f.GapMs, f.StallMs = e.At, e.InFlight, nil, nil
	if r := l.retired(e); r != nil {
		f.retire(r)
	}
	l.open[name] = f
	l.list(f)
}

func (f *failure) retire(e *Event) { f.GapMs, f.StallMs, f.Rerouted = &e.GapMs, &e.StallMs, e.Rerouted }

// retired returns the RailRetired event of a lost connection, or nil if that is still to come. The endpoint and the rail publish their
// events independently, so either may be first.
func (l *Log) retired(lost Event) *Event {
	for _, e := range slices.Backward(l.events) {
		if e.Kind == rail.RailRetired.String() && e.Peer == lost.Peer && e.Rail == lost.Rail && e.Generation == lost.Generation {
			return &e
		}
	}
	return nil
}

// list adds a failure to the failovers, in the order of their times.
func (l *Log) list(f *failure) {
	if f.listed {
		return
	}
	f.listed = true
	if len(l.failovers) == keptFailovers {
		for _, old := range l.failovers[:keptFailovers/4] { // one that began after its peer's EndpointDown is never closed
			if l.open[old.name()] == old {
				delete(l.open, old.name())
			}
		}
		l.failovers = slices.Delete(l.failovers, 0, keptFailovers/4)
	}
	i := len(l.failovers)
	for i > 0 && l.failovers[i-1].At.After(f.At) {
		i--
	}
	l.failovers = slices.Insert(l.failovers, i, f)
}

func (l *Log) settle(f *failure) {
	if f.over() {
		delete(l.open, f.name())
	}
}

// end stops following the chosen rails.
func (l *Log) end(chosen func(railName) bool) {
	for _, followed := range []map[railName]*failure{l.open, l.silences} {
		for name, f := range followed {
			if chosen(name) {
				f.Ended = f.Ended || !f.over()
				delete(followed, name)
			}
		}
	}
}
