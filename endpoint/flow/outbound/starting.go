package outbound

import (
	"time"

	"railyard/endpoint/flow/presence"
)

// A node that has a session before its application is ready says so, and says when that ends. Both messages go to
// LeavingTarget.
const (
	inSetup = "\x07"
	setUp   = "\x08"
)

// AnnounceStart tells the peer whether this node is starting, if that is news.
func (o *Outbox) AnnounceStart(now time.Duration, starting bool) {
	if starting == o.starting || o.stopped.Load() || !o.s.Agreed() {
		return
	}
	o.starting = starting
	notice := setUp
	if starting {
		notice = inSetup
	}
	o.sendSystem(now, LeavingTarget, []byte(notice))
}

// HandleStart takes the payload of a message to LeavingTarget.
func (o *Outbox) HandleStart(payload []byte) {
	switch string(payload) {
	case inSetup:
		o.peer.Note(presence.InSetup)
	case setUp:
		o.peer.Note(presence.SetUp)
	}
}

// HasReply reports whether the answer to a call or future is in the route's waitlist, or waits for space there. A process that waits for
// an answer greets every connection. So an answer that is older than an attempt without a greeting is for an earlier process, and does
// not count.
func (l *Lobby) HasReply(r *Route) bool { return r.waitlist.replyAt > r.ungreeted }

// NotGreeted records an attempt that was refused, or closed without a greeting.
func (l *Lobby) NotGreeted(r *Route, attempt uint64) { r.ungreeted = max(r.ungreeted, attempt) }
