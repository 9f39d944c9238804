package outbound

import (
	"time"

	"railyard/endpoint/flow/presence"
	"railyard/internal/base/cause"
	"railyard/rma"
	"railyard/wire"
)

// A node that is about to end a session announces that. Its peer then sends no new requests, and confirms once its
// open ones have ended. Only the caller knows that: a request may still be in flight, or may have timed out long ago.

// ErrPeerLeaving is the error of a message that was not sent, because its peer has announced the end of the session. The lobby holds such a
// message for the peer's next process, unless it is a request whose sender is Blocking, and so can wait for that itself.
var ErrPeerLeaving = cause.New("the peer is shutting down", rma.ErrEndpointDown)

// leaving is the state of this node's announcement. No flag is ever cleared. What the peer has announced is in Outbox.peer.
type leaving struct {
	announced, confirmed bool
	idleAt               uint64 // Session.Sent after the announcement, or 0 if other work was open then
	answer               Answer // to this node's last call
}

// isRequest reports whether a call or future waits for the message's reply.
func (m *Message) isRequest() bool { return m.Receipt != nil && !m.System }

// Peer returns what the session has seen of its peer. It needs no lock.
func (o *Outbox) Peer() *presence.Session { return &o.peer }

// AnnounceBlockage follows AnnounceLeaving if the drain has stalled while some peer has a request of this node.
func (o *Outbox) AnnounceBlockage(now time.Duration) {
	if o.leaving.announced && !o.stopped.Load() {
		o.sendControl(now, wire.ControlLeaving, wire.StepBlocked.Encode())
	}
}

// defers reports whether a message is for the peer's next process: a request once the peer is leaving, and after its last call any message
// of the application but a reply. A request whose receipt names this session is not. It was forwarded, and its caller has been told that it
// ends with the session. It needs no lock.
func (o *Outbox) defers(m *Message) bool {
	switch {
	case !o.peer.Leaving():
		return false
	case m.isRequest():
		return m.Receipt.Outbox() != o
	}
	return o.peer.Has(presence.Closing) && !m.System && !m.IsReply()
}

// defersRequest reports whether such a message is a request.
func (o *Outbox) defersRequest(m *Message) bool { return m.isRequest() && o.defers(m) }

// AnnounceLeaving tells the peer, unless it has been told, and reports whether its confirmation is outstanding. Nothing is expected of a
// peer that has not connected or is silent.
func (o *Outbox) AnnounceLeaving(now time.Duration) (outstanding bool) {
	if o.stopped.Load() || !o.s.Agreed() || o.s.Silent() {
		return false
	}
	if l := &o.leaving; !l.announced {
		idle := !o.s.Open()
		l.announced = true
		o.sendControl(now, wire.ControlLeaving, wire.StepAnnounced.Encode())
		if idle {
			l.idleAt = o.s.Sent()
		}
	}
	return !o.leaving.confirmed
}

// AwaitsConfirmation reports whether the peer has yet to confirm the announcement.
func (o *Outbox) AwaitsConfirmation() bool { return o.leaving.announced && !o.leaving.confirmed }

// OnlyAnnounced reports whether the announcement is the session's only open work. It is not worth waiting for a dead peer.
func (o *Outbox) OnlyAnnounced() bool {
	l := &o.leaving
	return l.idleAt != 0 && l.idleAt == o.s.Sent() && !l.confirmed && o.s.Operations() == 0
}

// HandleLeaving takes a step of the peer. If it returns true, the caller owes a call of ConfirmLeaving. From then on
// no request is accepted, so every open one has its receipt signed. A node that serves no requests is not calling back, and ignores
// a blockage.
func (o *Outbox) HandleLeaving(now time.Duration, step wire.Step, serves bool) (announced bool) {
	l := &o.leaving
	l.confirmed = l.confirmed || l.announced && step == wire.StepConfirmed
	if serves && step == wire.StepBlocked {
		o.peer.Note(presence.Blocked)
	}
	if step != wire.StepAnnounced || o.stopped.Load() || !o.peer.Note(presence.Announced) {
		return false
	}
	o.releaseDeferred()
	o.Serve(now)
	return true
}

// releaseDeferred sends the waiting senders back to the lobby whose messages are now for the next process.
func (o *Outbox) releaseDeferred() {
	for _, e := range o.queues.entries() {
		if e.waiter != nil && o.defers(&e.waiter.message) {
			o.finish(e.waiter, ErrPeerLeaving)
		}
	}
}

// ConfirmLeaving tells the peer that it has no open request of this node.
func (o *Outbox) ConfirmLeaving(now time.Duration) {
	if !o.stopped.Load() {
		o.sendControl(now, wire.ControlLeaving, wire.StepConfirmed.Encode())
	}
}
