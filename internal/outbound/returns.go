package outbound

import (
	"slices"
	"time"

	"railyard/endpoint/session"
)

// This file takes back the messages that a session has not delivered, so that they wait for the peer's next process.

// firstSerial is where the lobby's order begins. It leaves the lower numbers to returned messages, which precede all others.
const firstSerial = 1 << 62

// Reclaim converts a message that a session has given up. It copies no bytes.
func Reclaim(m *session.Message, address string) *Accepted {
	a := &Accepted{Address: address, Message: Message{
		Target: NewName(m.Target.S), Type: NewName(m.Type.String()), Headers: m.Headers, Payload: m.Payload, System: m.System,
	}}
	if m.Sender != nil {
		a.Sender = NewName(m.Sender.S)
	}
	return a
}

// AddressInUse returns where to look for the successor of an outbox's peer. A session does not record the address of each message. If
// senders have used only one, that is it: the peer's own may be unreachable, or change at the restart. It precedes Unlink.
func (l *Lobby) AddressInUse(o *Outbox) string {
	own := l.Find(o.address)
	if aliases := l.Aliases(o); len(aliases) == 1 && (own == nil || own.to.Load() != o) {
		return aliases[0]
	}
	return o.address
}

// Return puts messages at the front of a route's backlog, unless the lobby is closed. They may exceed its limit, since this node was
// holding them already. If resolve is not nil, the caller must start that route's resolver.
func (l *Lobby) Return(now time.Duration, r *Route, messages []*Accepted) (resolve *Route, accepted bool) {
	if l.closed {
		return nil, false
	}
	r = l.table.restore(r)
	returned := make([]*Accepted, len(messages))
	for i, m := range slices.Backward(messages) {
		l.returned++
		returned[i] = l.cfg.Budget.park(&m.Message, r.address, 0, true)
		returned[i].serial = firstSerial - l.returned
	}
	later := l.take(r, func(*Accepted) bool { return true })
	for _, a := range slices.Concat(returned, later) {
		l.hold(r, a)
	}
	return r.startResolver(now), true
}
