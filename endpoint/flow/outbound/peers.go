package outbound

import (
	"cmp"
	"time"

	"railyard/endpoint/flow/presence"
)

// This file connects the lobby to package presence, whose table shares the lobby's lock.

// addresses implements presence.Addresses.
type addresses struct{ l *Lobby }

func (a addresses) NodeAt(address string) string { return a.l.cfg.NodeAt(address) }
func (a addresses) Searches() int                { return len(a.l.waitlisted) }

func (a addresses) Searching(address string) bool {
	r := a.l.Find(address)
	return r != nil && r.resolving
}

// Peer returns what is known of an address without a session.
func (l *Lobby) Peer(address string) presence.Peer { return l.peers.Peer(address) }

// Report returns the table for the caller to record an event in. The senders that wait then ask for their deadlines again.
func (l *Lobby) Report() *presence.Table {
	l.changed = true
	return l.peers
}

// Absences returns the table for calls that change no deadline.
func (l *Lobby) Absences() *presence.Table { return l.peers }

// Aliases returns the other addresses that lead to an outbox's node. It precedes Unlink.
func (l *Lobby) Aliases(o *Outbox) (list []string) {
	for _, r := range l.table.all {
		if r.to.Load() == o && r.address != o.address {
			list = append(list, r.address)
		}
	}
	return list
}

// WaitEnds returns from when a sender without a deadline fails instead of waiting for a route's waitlist, or presence.Never.
func (l *Lobby) WaitEnds(r *Route, m *Message) time.Duration {
	r = cmp.Or(l.Find(r.address), r)
	if r.waitlist.fullAt == 0 { // it has had space since the refusal
		return presence.Never
	}
	return l.deadline(r, m)
}

func (l *Lobby) deadline(r *Route, m *Message) time.Duration {
	if r.Outbox() != nil {
		return presence.Never
	}
	w := presence.Wait{Kind: presence.Send, SearchAt: r.usedAt, Since: r.waitlist.fullAt}
	if m.IsReply() {
		w.Kind = presence.Reply
	}
	return l.cfg.Limits.Deadline(l.Peer(r.address), w)
}

// broadcastSpan is how soon after one waitlist another must fill for both to count as filled by the same message.
const broadcastSpan = 500 * time.Millisecond

// noteFull records that a route's waitlist has refused a message. If that is a broadcast, the other waitlists that lack the space for it
// are next. Their new attempts begin now too, so that the sender does not wait for one after the other.
func (l *Lobby) noteFull(now time.Duration, r *Route, m *Message) {
	if r.waitlist.fullAt != 0 {
		return
	}
	if !r.waitlist.recheckedLately(now) {
		for _, other := range l.waitlisted {
			b := &other.waitlist
			if b.fullAt == 0 && !b.recheckedLately(now) && (b.bytes >= r.waitlist.bytes || b.bytes+m.Cost() > l.cfg.Window/2) {
				l.recheck(now, other)
			}
		}
	}
	r.waitlist.fullAt = r.waitlist.recheckedAt
}

func (b *waitlist) recheckedLately(now time.Duration) bool {
	return b.recheckedAt != 0 && now-b.recheckedAt <= broadcastSpan
}

func (l *Lobby) recheck(now time.Duration, r *Route) {
	r.waitlist.recheckedAt = now
	if r.Outbox() == nil && l.Peer(r.address).State != presence.Unknown { // otherwise its sender waits for the attempt in progress
		l.rechecks = append(l.rechecks, r)
	}
}

// TakeRechecks returns the routes whose waitlists have filled since its last call. Their resolvers must abandon the attempt in progress,
// and begin another now: the peer may have returned, and no message is dropped before such an attempt.
func (l *Lobby) TakeRechecks() []*Route {
	routes := l.rechecks
	l.rechecks = nil
	return routes
}
