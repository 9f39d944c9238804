package endpoint

import (
	"math"
	"slices"
	"time"

	"railyard/endpoint/flow/outbound"
	"railyard/endpoint/flow/presence"
	"railyard/internal/base/cause"
	"railyard/rma"
	"railyard/supervision"
)

// This file ends the session with a member that the cluster has removed.

// Connected reports whether there is a session with the node at address.
func (m *Manager) Connected(address string) bool {
	e := m.peer(address)
	return e != nil && e.Err() == nil
}

// Dismiss ends the session with the node at address, and gives up the messages that wait for one. A peer that still responds first gets
// up to wait for the open requests in both directions.
func (m *Manager) Dismiss(address string, wait time.Duration) {
	e := m.peer(address)
	var unsent []*outbound.Accepted
	l := m.lobby.lock()
	l.Report().Removed(m.now(), address)
	switch r := l.Find(address); {
	case r == nil:
	case r.Outbox() != nil:
		e = endpointOf(r.Outbox())
	case e == nil:
		unsent = l.GiveUp(r, math.MaxUint64)
	}
	m.lobby.unlock()
	m.track(func() {
		for _, a := range unsent {
			m.leftLobby(a, cause.New("the cluster has removed the member", rma.ErrNoRoute))
		}
		if e != nil {
			e.giveUpDeferred() // its next process is no member
			e.dismiss(wait)
		}
	})
}

// removal is the wait for a removed member's last traffic.
//
// Owner: Endpoint.mu.
type removal struct {
	e     *Endpoint
	at    time.Duration
	rules presence.Removal
	heard bool // the member has responded since at
}

// deadline returns when the session ends, given whether to wait for open work and for requests.
func (r *removal) deadline(now time.Duration, open, requests bool) time.Duration {
	e := r.e
	r.heard = r.heard || !e.life.panicked() &&
		slices.ContainsFunc(e.links.allAttached(), func(l *link) bool { return l.g.Vitals().Heard >= r.at })
	return r.rules.Deadline(now, presence.Traffic{
		Silent: e.s.Silent(), Heard: r.heard, Open: open && e.s.Open(), Requests: requests, Bytes: e.bytesMoved(),
	})
}

// over returns the condition that the deadline has come.
func (r *removal) over(open, requests bool) condition {
	return func(now time.Duration) (bool, time.Duration) {
		deadline := r.deadline(now, open, requests)
		return now >= deadline, deadline
	}
}

// awaitRequests waits for the open requests in one direction. It returns false if there are none, or their time is up.
func (r *removal) awaitRequests() bool {
	e, over := r.e, r.over(false, true)
	timeUp := true
	e.inspect(func() { timeUp, _ = over(e.m.now()) })
	switch {
	case timeUp:
		return false
	case e.m.cfg.Host.WaitsOn(e):
		e.awaitReplies(over)
	case PeerOf(e).AnnounceLeaving():
		_ = e.waitUntil(e.m.ctx, func(now time.Duration) (bool, time.Duration) { // the caller notices the end of the node
			met, deadline := over(now)
			return met || !e.outbox.AwaitsConfirmation(), deadline
		})
	default:
		return false
	}
	return true
}

// dismiss ends the session with a removed member: at once if it is silent, or else with a goodbye after its transfers, the requests in
// either direction, which get up to wait, and this node's open work.
func (e *Endpoint) dismiss(wait time.Duration) {
	r := &removal{e: e, at: e.m.now()}
	e.inspect(func() { r.rules = e.m.limits.Remove(r.at, wait, e.bytesMoved()) })
	e.probeRails()
	for more := true; more; {
		more = e.waitUntil(e.m.ctx, r.over(false, false)) == nil && r.awaitRequests()
	}
	if e.waitUntil(e.m.ctx, r.over(true, false)) != nil {
		return
	}
	cause := cause.New("the cluster has removed the member", e.unreachable())
	if r.heard && !e.silent() {
		e.depart(orderlyEnd{cause}, nil)
	} else {
		e.end(cause)
	}
}

// bytesMoved returns how many bytes the session has sent and received. Called with the lock held.
func (e *Endpoint) bytesMoved() uint64 {
	s := e.s.Stats()
	return s.BytesIn + s.BytesOut
}

// orderlyEnd marks a cause as no failure, like a peer's goodbye, so that the peer is not reported as lost.
type orderlyEnd struct{ error }

func (o orderlyEnd) Unwrap() []error { return []error{o.error, supervision.ErrGoodbye} }
