package outbound

import (
	"time"

	"railyard/endpoint/flow/presence"
)

// A node that has delivered its own work tells its peer that the goodbye is next. The peer then keeps new messages
// for the next process, stops its puts and large messages, starts no get, and reports when it knows the outcome of all that had begun.
// Only the peer can tell: a put leaves no record at its target. The messages go to LeavingTarget.
const (
	lastCall  = "\x04"
	finishing = "\x05"
	finished  = "\x06"
)

// Answer is what the peer has said to the last call. It only advances.
type Answer uint8

const (
	// NotAsked means that no last call was made.
	NotAsked Answer = iota
	// Asked means that the peer has yet to answer.
	Asked
	// Finishing means that it has transfers in flight.
	Finishing
	// Finished means that it has none, and will start none.
	Finished
)

// MakeLastCall makes the last call, unless there has been no handshake.
func (o *Outbox) MakeLastCall(now time.Duration) {
	if !o.stopped.Load() && o.s.Agreed() {
		o.leaving.answer = Asked
		o.s.DeclineSlowMessages()
		o.sendSystem(now, LeavingTarget, []byte(lastCall))
	}
}

// LastCallAnswer returns what the peer has said so far.
func (o *Outbox) LastCallAnswer() Answer { return o.leaving.answer }

// HandleLastCall takes the payload of a message to LeavingTarget. If it returns true, the caller owes a call of ReportFinished once the
// session is no longer Finishing.
func (o *Outbox) HandleLastCall(now time.Duration, payload []byte) (owed bool) {
	switch l := &o.leaving; {
	case string(payload) == finishing && l.answer == Asked:
		l.answer = Finishing
	case string(payload) == finished && l.answer != NotAsked:
		l.answer = Finished
	case string(payload) == lastCall && !o.stopped.Load() && o.peer.Note(presence.Closing):
		s := o.s
		s.HoldNewWork()
		o.releaseDeferred()
		if s.Finishing() {
			o.sendSystem(now, LeavingTarget, []byte(finishing))
			return true
		}
		o.ReportFinished(now)
	}
	return false
}

// ReportFinished tells the peer that no transfer of this node is in flight.
func (o *Outbox) ReportFinished(now time.Duration) {
	if !o.stopped.Load() {
		o.sendSystem(now, LeavingTarget, []byte(finished))
	}
}
