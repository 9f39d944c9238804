package endpoint

import (
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"railyard/endpoint/railset"
	"railyard/endpoint/session"
	"railyard/rail"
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

// This part is the only way in which handshakes, searches and NIC tracking reach an endpoint's rails. They read the latest snapshot, and
// send events to the endpoint actor. Only railEnds may be called with the endpoint's lock held.

// railEnds returns the addresses of a rail, and whether its local socket is bound to a NIC.
func (e *Endpoint) railEnds(id wire.RailID) (local, remote string, pinned bool) {
	r, _ := e.rails.snapshot().Rail(id)
	return r.Local, r.Remote, r.Path.PinLocal
}

// openRails starts the session's first rail, on the path on which the peer has answered.
func (e *Endpoint) openRails(address string, dial paths.Dial) {
	e.tellRails(railset.Located{Address: address, Dial: dial})
}

// admitRail returns why the peer's connection on a path may not become a rail, or else the serial to pass to acceptRail. A session's
// first rail may use any path.
func (e *Endpoint) admitRail(path paths.Path, first bool) (serial uint64, excluded error) {
	rails := e.currentRails()
	if !first {
		excluded = rails.Exclusion(path)
	}
	return rails.ListSerial(), excluded
}

// acceptRail hands a connection whose handshake is complete to its rail. It returns false if the endpoint has ended.
func (e *Endpoint) acceptRail(id wire.RailID, path paths.Path, serial uint64, m *rail.Accepted) bool {
	m.Local, m.Remote = path.Local, path.Remote
	return e.submit(&accepted{event: railset.Accepted{Rail: id, Path: path, ListSerial: serial, Message: m}})
}

// discard closes an accepted connection that no rail takes.
func (e *Endpoint) discard(a railset.Accepted) {
	e.inspect(func() { e.links.dropPending(linkID{a.Rail, a.Message.Generation}) })
	a.Message.Conn.Kill()
	e.m.track(a.Message.Conn.Close)
}

// helloReceived records what a hello from the address from says about the opener, and returns the path report for the answer.
// It may block for route lookups.
func (e *Endpoint) helloReceived(h *wire.Hello, from string) (report []byte) {
	e.awaitRails(railset.HelloReceived{Hello: h, From: from, SameHost: e.m.nics.Snapshot().IsLocal(from)})
	return e.reportOrNil(e.rails.snapshot().HandshakeReport(h.GetFirst()))
}

// answerReceived records what an authentic, positive answer says about the peer, and returns the path report for the confirmation.
// It is called once the session has its protocol, and may block for route lookups.
func (e *Endpoint) answerReceived(h *wire.Hello, a *wire.Answer) (report []byte) {
	r, _ := e.rails.snapshot().Rail(wire.RailID(h.GetRail()))
	e.awaitRails(railset.AnswerReceived{Hello: h, Answer: a, SameHost: e.m.nics.Snapshot().ReachedOwnHost(r.Dial.To, a.GetDevice())})
	return e.reportOrNil(e.rails.snapshot().HandshakeReport(false))
}

// confirmReceived returns once the rails obey the path report of a confirmation, if it has one.
func (e *Endpoint) confirmReceived(report []byte) {
	if len(report) > 0 {
		e.awaitRails(railset.ConfirmReceived{Report: report})
	}
}

// probeReceived takes the path report of an authentic probe hello, which may have none.
func (e *Endpoint) probeReceived(report []byte) { e.tellRails(railset.ProbeReceived{Report: report}) }

// probeReport returns the path report to send to a silent opener, or nil if it would say nothing new.
func (e *Endpoint) probeReport() []byte { return e.reportOrNil(e.rails.snapshot().ProbeReport()) }

// reportOrNil logs why a report could not be encoded. The connection works without one.
func (e *Endpoint) reportOrNil(report []byte, err error) []byte {
	if err != nil {
		e.m.log.Warn("the peer gets no path report", zap.String("peer", e.address), zap.Error(err))
	}
	return report
}

// yieldRails stops the rails that dial, because the peer's session has replaced ours.
func (e *Endpoint) yieldRails() { e.tellRails(railset.Yielded{}) }

// probeRails makes all rails send a heartbeat, so that idle ones soon notice a peer that is gone.
func (e *Endpoint) probeRails() {
	for _, pid := range e.rails.allActors() {
		e.root.Send(pid, &rail.Probe{})
	}
}

// nicsChanged reports a change of the node's addresses or routes. back are the addresses that have returned.
func (e *Endpoint) nicsChanged(back []string) { e.tellRails(railset.Resurvey{Back: back}) }

// railFailure returns the latest failure of any rail, or nil.
func (e *Endpoint) railFailure() error { return e.rails.snapshot().LastFailure() }
