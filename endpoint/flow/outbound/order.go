package outbound

import (
	"cmp"
	"math"
	"slices"
	"sync/atomic"
	"time"
)

// This file keeps messages in order across the addresses of one node. A sender may use two PIDs of one actor, and only a connection shows
// that their addresses belong together. So while a waitlist may yet turn out to be for some outbox, later messages to the same actor id
// at that outbox wait too.

// An address that has not answered delays other addresses' messages for at most its grace period. A host name needs a lookup first.
const (
	graceForIP   = 250 * time.Millisecond
	graceForName = time.Second
)

// link is the lobby's state in an outbox.
type link struct {
	// clearAt is the lobby's version at which no waitlist concerned the outbox. While that is current, senders skip the lobby.
	clearAt atomic.Uint64
	// serial and at say when a route first led to the outbox.
	serial uint64
	at     time.Duration
}

// MayLead reports whether the route's waitlist may be for o. If only the grace period says so, until is its end.
func (l *Lobby) MayLead(now time.Duration, r *Route, o *Outbox) (may bool, until time.Duration) {
	if to := r.Outbox(); to != nil {
		return to == o, 0
	}
	if r.address == o.address {
		return true, 0
	}
	if node := cmp.Or(r.node, l.cfg.NodeAt(r.address)); node != "" {
		return node == o.address, 0
	}
	if r.failed > o.link.serial { // the node was up during that attempt, and would have answered
		return false, 0
	}
	until = max(r.usedAt, o.link.at) + r.grace
	return now < until, until
}

// holds reports whether some waitlist has a message that may be for the target at o. If no waitlist concerns o at all, it lets senders skip
// the lobby.
func (l *Lobby) holds(now time.Duration, o *Outbox, target string) bool {
	concerned := false
	for _, r := range l.waitlisted {
		sameTarget := r.waitlist.oldest[target] != 0
		if concerned && !sameTarget {
			continue
		}
		if may, _ := l.MayLead(now, r, o); may {
			if sameTarget {
				return true
			}
			concerned = true
		}
	}
	if !concerned {
		o.link.clearAt.Store(l.version.Load())
	}
	return false
}

// Ready is the result of TakeReady.
type Ready struct {
	// Messages are in sending order. The caller passes them to [Outbox.Adopt] before it releases the lobby's lock.
	Messages []*Accepted
	// Hurry lists the routes that hold other messages back, and that an attempt made now would identify or rule out.
	Hurry []*Route
	// Deadline is when to call TakeReady again even if nothing has Changed, or 0.
	Deadline time.Duration
}

// TakeReady removes the messages for o that no message to an unidentified address can precede.
func (l *Lobby) TakeReady(now time.Duration, o *Outbox) (ready Ready) {
	var linked, possible []*Route
	for _, r := range l.waitlisted {
		if r.Outbox() == o {
			linked = append(linked, r)
		} else if may, until := l.MayLead(now, r, o); may {
			possible = append(possible, r)
			if until != 0 && (ready.Deadline == 0 || until < ready.Deadline) {
				ready.Deadline = until
			}
		}
	}
	blocking := make([]bool, len(possible))
	for _, r := range linked {
		if limits, some := r.waitlist.limits(possible, blocking); some {
			ready.Messages = append(ready.Messages, l.take(r, func(a *Accepted) bool {
				return a.serial < limits[a.Target.S] && (!o.defers(&a.Message) || l.closed) // two leaving nodes would wait for each other
			})...)
		}
	}
	for i, r := range possible {
		if blocking[i] && r.failed < o.link.serial {
			ready.Hurry = append(ready.Hurry, r)
		}
	}
	slices.SortFunc(ready.Messages, func(a, b *Accepted) int { return cmp.Compare(a.serial, b.serial) })
	return ready
}

// limits returns, for each of the waitlist's targets, the serial of the oldest message that the other routes hold for the same actor id.
// some reports whether any message here is older than its limit. It sets blocking[i] if others[i] shares a target.
func (b *waitlist) limits(others []*Route, blocking []bool) (limits map[string]uint64, some bool) {
	limits = make(map[string]uint64, len(b.targets))
	for _, target := range b.targets {
		limit := uint64(math.MaxUint64)
		for i, other := range others {
			if serial := other.waitlist.oldest[target]; serial != 0 {
				limit, blocking[i] = min(limit, serial), true
			}
		}
		limits[target] = limit
		some = some || b.oldest[target] < limit
	}
	return limits, some
}
