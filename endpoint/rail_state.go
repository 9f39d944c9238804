package endpoint

import (
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/endpoint/railset"
	"railyard/endpoint/session"
	"railyard/rail/paths"
	"railyard/wire"
)

// publishedRails is what the endpoint actor shows other goroutines of its rails.
//
// Owner: only the endpoint actor writes. Any goroutine may read, without a lock.
type publishedRails struct {
	// latest is stored before its step's actions are carried out, so that whatever they cause already sees it.
	latest atomic.Pointer[railset.Snapshot]
	// committed is stored after them, for callers that rely on their effect.
	committed atomic.Pointer[committedRails]
	actors    [paths.MaxRails]atomic.Pointer[actor.PID]
}

// committedRails is a snapshot whose actions have been carried out. replaced is closed when there is a newer one.
type committedRails struct {
	*railset.Snapshot
	replaced chan struct{}
}

func newPublishedRails() *publishedRails {
	p, empty := new(publishedRails), new(railset.Snapshot)
	p.publish(empty)
	p.commit(empty)
	return p
}

func (p *publishedRails) snapshot() *railset.Snapshot { return p.latest.Load() }

func (p *publishedRails) lastCommitted() *committedRails { return p.committed.Load() }

func (p *publishedRails) publish(s *railset.Snapshot) { p.latest.Store(s) }

func (p *publishedRails) commit(s *railset.Snapshot) {
	if old := p.committed.Swap(&committedRails{s, make(chan struct{})}); old != nil {
		close(old.replaced)
	}
}

func (p *publishedRails) setActor(id wire.RailID, pid *actor.PID) { p.actors[id].Store(pid) }

func (p *publishedRails) takeActor(id wire.RailID) *actor.PID { return p.actors[id].Swap(nil) }

// actorOf returns the actor that was spawned for a rail number and has not been told to stop, or nil.
func (p *publishedRails) actorOf(id wire.RailID) *actor.PID { return p.actors[id].Load() }

// allActors returns the actors of the present rails.
func (p *publishedRails) allActors() (pids []*actor.PID) {
	for id := range p.snapshot().IDs() {
		if pid := p.actorOf(id); pid != nil {
			pids = append(pids, pid)
		}
	}
	return pids
}

// laneWatch tells the endpoint actor of lane changes that the session has no effect for, such as a drained rail becoming empty. It is
// checked whenever the lock is released after a call into the session, but only while the rail set waits for such a change.
//
// Owner: Endpoint.mu.
type laneWatch struct {
	seen *railset.Snapshot // nil while nothing is watched
}

func (w *laneWatch) active() bool { return w.seen != nil }

func (w *laneWatch) start(s *railset.Snapshot) { w.seen = s }

func (w *laneWatch) stop() { w.seen = nil }

// fire reports whether a lane has changed. The watch then stops until the actor's next step, so at most one message is on its way.
func (w *laneWatch) fire(now time.Duration, s *session.Session) bool {
	if !w.seen.Outdated(now, s) {
		return false
	}
	w.stop()
	return true
}

// currentRails returns the latest snapshot with the lanes as they are now.
func (e *Endpoint) currentRails() *railset.Snapshot {
	s := e.rails.snapshot()
	e.inspect(func() { s = s.With(s.Observe(e.m.now(), e.s, e.endCause() != nil)) })
	return s
}

// tellRails sends an event to the rail set.
func (e *Endpoint) tellRails(event railset.Event) { e.root.Send(e.pid, &railEvent{event: event}) }

// askRails sends an event to the rail set. The channel is closed once the event and the survey that it needs are in force, which may be
// never if the endpoint ends.
func (e *Endpoint) askRails(event railset.Event) <-chan struct{} {
	done := make(chan struct{})
	e.root.Send(e.pid, &railEvent{event: event, done: done})
	return done
}

// awaitRails is askRails, and waits for the result or for the endpoint's end. An actor must not call it.
func (e *Endpoint) awaitRails(event railset.Event) {
	select {
	case <-e.askRails(event):
	case <-e.Done():
	}
}
