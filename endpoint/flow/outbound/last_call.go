package outbound

import (
	"time"

	"railyard/endpoint/flow/presence"
	"railyard/wire"
)

// A node that has delivered its own work tells its peer that the goodbye is next. The peer then keeps new messages
// for the next process, stops its puts and large messages, starts no get, and reports when it knows the outcome of all that had begun.
// Only the peer can tell: a put leaves no record at its target.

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
		o.sendControl(now, wire.ControlLeaving, wire.StepLastCall.Encode())
	}
}

// LastCallAnswer returns what the peer has said so far.
func (o *Outbox) LastCallAnswer() Answer { return o.leaving.answer }

// HandleLastCall takes a step of the peer. If it returns true, the caller owes a call of ReportFinished once the
// session is no longer Finishing.
func (o *Outbox) HandleLastCall(now time.Duration, step wire.Step) (owed bool) {
	switch l := &o.leaving; {
	case step == wire.StepFinishing && l.answer == Asked:
		l.answer = Finishing
	case step == wire.StepFinished && l.answer != NotAsked:
		l.answer = Finished
	case step == wire.StepLastCall && !o.stopped.Load() && o.peer.Note(presence.Closing):
		s := o.s
		s.HoldNewWork()
		o.releaseDeferred()
		if s.Finishing() {
			o.sendControl(now, wire.ControlLeaving, wire.StepFinishing.Encode())
			return true
		}
		o.ReportFinished(now)
	}
	return false
}

// ReportFinished tells the peer that no transfer of this node is in flight.
func (o *Outbox) ReportFinished(now time.Duration) {
	if !o.stopped.Load() {
		o.sendControl(now, wire.ControlLeaving, wire.StepFinished.Encode())
	}
}
