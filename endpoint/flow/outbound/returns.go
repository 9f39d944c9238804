package outbound

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"railyard/endpoint/session"
)

// This file takes back the messages that a session has not delivered, so that they wait for the peer's next process.

// firstSerial is where the lobby's order begins. It leaves the lower numbers to returned messages, which precede all others.
const firstSerial = 1 << 62

// Reclaim converts a message that a session has given up. It copies no bytes.
func Reclaim(m *session.Message, address string) *Accepted {
	a := &Accepted{Address: address,
		Target: NewName(m.Target.S), Type: NewName(m.Type.String()), Headers: m.Headers, Payload: m.Payload, System: m.System}
	if m.Sender != nil {
		a.Sender = NewName(m.Sender.S)
	}
	return a
}

// Carriable reports whether a peer's next process can have the target. An ID with a $ was generated, or names an actor that was spawned
// for a peer, and either ends with its process.
func Carriable(target string) bool { return !strings.Contains(target, "$") }

// usedAddress is the address that senders have used for a session's carriable messages, which do not record it themselves. Two addresses
// of one process may pass to two nodes, so the successor is known only if all have used the same.
type usedAddress struct {
	address string
	several bool
}

func (u *usedAddress) note(address, target string) {
	if address != u.address && !u.several && Carriable(target) {
		u.several = u.address != ""
		u.address = address
	}
}

// AddressInUse returns the address that the undelivered messages were sent to, or "" if senders have used several.
func (o *Outbox) AddressInUse(undelivered []*Accepted) string {
	used := o.used
	for _, a := range undelivered {
		if a.Via != "" { // it has not reached the session
			used.note(a.Via, a.Target.S)
		}
	}
	if used.several {
		return ""
	}
	return cmp.Or(used.address, o.address)
}

// Return puts the first of the messages at the front of a route's waitlist, as many as the budget allows, and returns the rest. A closed
// lobby takes none. If resolve is not nil, the caller must start that route's resolver.
func (l *Lobby) Return(now time.Duration, r *Route, messages []*Accepted) (resolve *Route, rest []*Accepted) {
	if l.closed {
		return nil, messages
	}
	r = l.table.restore(r)
	var returned []*Accepted
	own := r.waitlist.parked
	for _, m := range messages {
		a := l.cfg.Budget.park(&m.Message, r.address, own, false)
		if a == nil {
			break
		}
		a.Via = r.address
		own += a.parked
		returned = append(returned, a)
	}
	if len(returned) == 0 {
		return nil, messages
	}
	for _, a := range slices.Backward(returned) {
		l.returned++
		a.serial = firstSerial - l.returned
	}
	later := l.take(r, func(*Accepted) bool { return true })
	for _, a := range slices.Concat(returned, later) {
		l.hold(r, a)
	}
	return r.startResolver(now), messages[len(returned):]
}
