package outbound

import (
	"cmp"
	"time"

	"railyard/internal/presence"
)

// This file connects the lobby to package presence, whose table shares the lobby's lock.

// addresses implements presence.Addresses.
type addresses struct{ l *Lobby }

func (a addresses) NodeAt(address string) string { return a.l.cfg.NodeAt(address) }
func (a addresses) Searches() int                { return len(a.l.backlogged) }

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

// Aliases returns the other addresses that lead to an outbox's node. It precedes Unlink.
func (l *Lobby) Aliases(o *Outbox) (list []string) {
	for _, r := range l.table.all {
		if r.to.Load() == o && r.address != o.address {
			list = append(list, r.address)
		}
	}
	return list
}

// WaitEnds returns from when a sender without a deadline fails instead of waiting for a route's backlog, or presence.Never.
func (l *Lobby) WaitEnds(r *Route, m *Message) time.Duration {
	r = cmp.Or(l.Find(r.address), r)
	if r.backlog.fullAt == 0 { // it has had space since the refusal
		return presence.Never
	}
	return l.deadline(r, m)
}

func (l *Lobby) deadline(r *Route, m *Message) time.Duration {
	if r.Outbox() != nil {
		return presence.Never
	}
	w := presence.Wait{Kind: presence.Send, SearchAt: r.usedAt, Since: r.backlog.fullAt}
	if m.IsReply() {
		w.Kind = presence.Reply
	}
	return l.cfg.Limits.Deadline(l.Peer(r.address), w)
}

// noteFull records that a route's backlog has refused a message, and so have all others that lack the space for it. A broadcast then
// waits for the new attempts at all its absent peers at once, and not for one after the other.
func (l *Lobby) noteFull(now time.Duration, r *Route, m *Message) {
	if r.backlog.fullAt != 0 {
		return
	}
	for _, other := range l.backlogged {
		b := &other.backlog
		if b.fullAt != 0 || other != r && b.bytes+m.Cost() <= l.cfg.Window/2 && b.bytes < r.backlog.bytes {
			continue
		}
		b.fullAt = now
		if other.Outbox() == nil && l.Peer(other.address).State != presence.Unknown {
			l.rechecks = append(l.rechecks, other)
		}
	}
}

// TakeRechecks returns the routes whose backlogs have filled since its last call. Their resolvers must abandon the attempt in progress, and
// begin another now: the peer may have returned, and no message is dropped before such an attempt.
func (l *Lobby) TakeRechecks() []*Route {
	routes := l.rechecks
	l.rechecks = nil
	return routes
}
