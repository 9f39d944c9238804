package outbound

import (
	"time"

	"railyard/endpoint/flow/presence"
	"railyard/wire"
)

// A node that has a session before its application is ready says so, and says when that ends.

// AnnounceStart tells the peer whether this node is starting, if that is news.
func (o *Outbox) AnnounceStart(now time.Duration, starting bool) {
	if starting == o.starting || o.stopped.Load() || !o.s.Agreed() {
		return
	}
	o.starting = starting
	step := wire.StepSetUp
	if starting {
		step = wire.StepInSetup
	}
	o.sendControl(now, wire.ControlLeaving, step.Encode())
}

// HandleStart takes a step of the peer.
func (o *Outbox) HandleStart(step wire.Step) {
	switch step {
	case wire.StepInSetup:
		o.peer.Note(presence.InSetup)
	case wire.StepSetUp:
		o.peer.Note(presence.SetUp)
	default:
	}
}

// HasReply reports whether the answer to a call or future is in the route's waitlist, or waits for space there. A process that waits for
// an answer greets every connection. So an answer that is older than an attempt without a greeting is for an earlier process, and does
// not count.
func (l *Lobby) HasReply(r *Route) bool { return r.waitlist.replyAt > r.ungreeted }

// NotGreeted records an attempt that was refused, or closed without a greeting.
func (l *Lobby) NotGreeted(r *Route, attempt uint64) { r.ungreeted = max(r.ungreeted, attempt) }
