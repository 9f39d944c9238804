package outbound

import (
	"bytes"
	"sync/atomic"
	"time"

	"railyard/endpoint/session"
	"railyard/wire"
)

// Message is a message to a remote actor. It belongs to its sender, who may reuse it as soon as the call that was given it has a result.
// The exception is a Payload above wire.MaxInline, which the sender gives up, or has to get back if it sets Loan.
type Message struct {
	// Sender is zero if the message has none.
	Target, Sender, Type Name
	Headers, Payload     []byte
	// Heap is an estimate of what a small message takes once it is decoded, or 0.
	Heap uint64
	// System messages need no credit.
	System bool
	// Urgent marks a System message with data of a stream whose delay matters: a small write, or one that found the window open.
	Urgent bool
	// Lent means that Payload is one of the session's large buffers, which the sender gives up.
	Lent bool
	// NeedsSession keeps the message out of the waitlist of a route without a session, from which its sender could not take it back.
	NeedsSession bool
	Wait         WaitMode
	// Via is the address that the sender used, or "" for the peer's own.
	Via string
	// Receipt may be nil.
	Receipt *Receipt
	// Loan is set if a large Payload remains its sender's. It is copied if the message is accepted before a session takes it.
	Loan *Loan
}

// Loan is a session.Loan, and the outbox of that session.
type Loan struct {
	session.Loan
	borrower *Outbox
}

// Borrower returns the outbox whose session has been given the message, or nil. The send must have a result.
func (l *Loan) Borrower() *Outbox { return l.borrower }

// StreamEnd names the other end of a stream for rma.Notify.
type StreamEnd struct {
	ID string
	// Saturated says that the stream keeps its window full, so that the put's delay does not matter.
	Saturated bool
}

// GetAddress implements rma.PID; the notification goes with the put.
func (StreamEnd) GetAddress() string { return "" }

// GetId implements rma.PID.
func (e StreamEnd) GetId() string { return e.ID }

// Cost returns how many bytes of the peer's window the message takes.
func (m *Message) Cost() uint64 {
	return uint64(len(m.Payload) + len(m.Headers) + session.MessageOverhead)
}

// IsReply reports whether the message is for a call or future.
func (m *Message) IsReply() bool { return m.Target.Cache.Once }

// encode fills in the session's form of the message.
func (m *Message) encode(now time.Duration, o *Outbox, msg *session.Message) {
	if table := o.s.Identity(); m.Target.Cache.settled(table) && m.Type.Cache.settled(table) {
		msg.Target, msg.Type = m.Target.Cache.name, m.Type.Cache.name
	} else {
		msg.Target, msg.Type = m.Target.resolve(now, o, len(m.Payload)), m.Type.resolve(now, o, len(m.Payload))
	}
	if m.Sender.Cache != nil {
		msg.Sender = m.Sender.resolve(now, o, len(m.Payload))
	}
	msg.System, msg.Stream, msg.Lent = m.System, m.Urgent, m.Lent
	msg.Headers = m.Headers
	msg.Payload = m.Payload
}

// Accepted is a copy of a message whose sender has been told that it will be sent, and that no session has taken yet.
type Accepted struct {
	Message
	// Address is where the message was sent.
	Address string

	overflow uint64   // bytes of the overflow budget that it holds
	shared   *payload // if it is parked, what holds its Payload
	parked   uint64   // if it is parked, the bytes that it has added to the Budget
	serial   uint64   // its place in the lobby's order
	// A ticket makes a flush in the issuer's session wait for the message while that is in the lobby.
	ticket session.Ticket
	issuer *Outbox
}

// Issuer returns the outbox whose flushes still wait for a message that has left the lobby, or nil. See [Outbox.DropTicket].
func (a *Accepted) Issuer() *Outbox { return a.issuer }

// accept copies the message, so that it outlives its sender's call. The payload must do so already.
func (m *Message) accept(address string, payload []byte) *Accepted {
	a := &Accepted{Message: *m, Address: address}
	a.Headers, a.Payload, a.Loan = bytes.Clone(m.Headers), payload, nil
	return a
}

// keepPayload returns a payload that outlives the sender's call. As with a session, the sender gives up a large one that is no loan.
func (m *Message) keepPayload() []byte {
	if len(m.Payload) > wire.MaxInline && m.Loan == nil {
		return m.Payload
	}
	return bytes.Clone(m.Payload)
}

// Receipt records which outbox, and so which session, first accepted a message. Any goroutine may read it.
type Receipt struct {
	by atomic.Pointer[Outbox]
	// waited is how long the message has waited for credit. While it waits, it is the complement of the time at which that began.
	waited atomic.Int64
	large  atomic.Int64 // the payload's size, once a large message has left

	state atomic.Uint32 // see holders.go
	holding
}

// Transit reports how long the message has waited for credit, and whether it has never got any. size is 0 unless a large message has left.
func (r *Receipt) Transit() (waited time.Duration, waiting bool, size int64) {
	w := time.Duration(r.waited.Load())
	return max(w, 0), w < 0, r.large.Load()
}

// queued records that the message has begun to wait for credit. The receipt may be nil.
func (r *Receipt) queued(now time.Duration) {
	if r != nil && r.waited.Load() >= 0 {
		r.waited.Store(int64(^now))
	}
}

// transmitted records that the outbox's session has taken the message.
func (r *Receipt) transmitted(o *Outbox, now time.Duration, size int) {
	r.Sign(o)
	if w := r.waited.Load(); w < 0 {
		r.waited.Store(max(int64(now)-^w, 0))
	}
	if size > wire.MaxInline {
		r.large.Store(int64(size))
	}
}

// Outbox returns nil until an outbox has accepted the message.
func (r *Receipt) Outbox() *Outbox { return r.by.Load() }

// Sign records the outbox, unless the receipt is nil or has one.
func (r *Receipt) Sign(o *Outbox) {
	if r != nil && r.by.CompareAndSwap(nil, o) && r.state.Or(receiptSigned) == receiptHeld {
		o.held.add(r)
	}
}
