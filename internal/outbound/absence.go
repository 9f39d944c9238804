package outbound

import (
	"cmp"
	"slices"
	"time"

	"railyard/wire"
)

// This file records how each address without a session was last seen. Sending, Shutdown and the log all decide from that record how long a
// peer is worth waiting for. It outlives routes and searches, so a peer that has gone holds up a sender only once.

// maxAbsences bounds the records of addresses that no message waits for. Beyond it, the oldest makes room.
const maxAbsences = 1024

// recentCheck is how long before the start of a search an absence must have been confirmed to count at once. Otherwise the peer may be back
// without having connected, and senders wait for the first attempt.
const recentCheck = time.Second

// Absence says how an address was last seen. The zero value means that it is not known to be away.
type Absence struct {
	// Since is when the peer said goodbye or fell silent, or when the first attempt began that failed.
	Since time.Duration
	// GoodbyeAt is 0 unless Process has said goodbye. It advances for as long as that process answers that it is shutting down.
	GoodbyeAt time.Duration
	Process   wire.NodeID
	// Removed is set if the cluster has removed the member.
	Removed bool

	address   string
	node      string        // the peer of the last session, or "" if there was none
	last      Miss          // of the latest attempt
	checkedAt time.Duration // when the absence was last confirmed
}

// SaidGoodbye reports whether the peer has left in an orderly way. Its process has usually exited, but a node also says goodbye to a member
// that its cluster has removed.
func (a Absence) SaidGoodbye() bool { return a.GoodbyeAt != 0 }

// leavingRecheck is how long the answer of a process that is shutting down holds for all callers.
const leavingRecheck = 100 * time.Millisecond

// StillLeaving reports whether the process has just answered, after its goodbye, that it has yet to exit.
func (a Absence) StillLeaving(now time.Duration) bool {
	return a.last == StillLeaving && now < a.checkedAt+leavingRecheck
}

// absenceTable holds the same records in byAddress and, oldest first, in all.
type absenceTable struct {
	byAddress map[string]*Absence
	all       []*Absence
}

func (t *absenceTable) remove(match func(*Absence) bool) {
	t.all = slices.DeleteFunc(t.all, func(a *Absence) bool {
		if !match(a) {
			return false
		}
		delete(t.byAddress, a.address)
		return true
	})
}

// absenceOf returns the record of an address, and adds it if there is none.
func (l *Lobby) absenceOf(address string) *Absence {
	t := &l.absences
	if a := t.byAddress[address]; a != nil {
		return a
	}
	if excess := len(t.all) + 1 - maxAbsences - len(l.backlogged); excess > 0 {
		t.remove(func(a *Absence) bool {
			if excess == 0 {
				return false
			}
			if r := l.Find(a.address); r != nil && r.resolving {
				return false
			}
			excess--
			return true
		})
	}
	a := new(l.Absence(l.cfg.NodeAt(address))) // it may be another address of a peer that is away
	a.address = address
	t.byAddress[address] = a
	t.all = append(t.all, a)
	return a
}

// Absence returns how an address was last seen.
func (l *Lobby) Absence(address string) Absence {
	if a := l.absences.byAddress[address]; a != nil {
		return *a
	}
	return Absence{}
}

// Departed records how an outbox's session has ended, for each address that led to it. It precedes Unlink.
func (l *Lobby) Departed(now time.Duration, o *Outbox, how Absence) {
	addresses := []string{o.address}
	for _, r := range l.table.all {
		if r.to.Load() == o {
			addresses = append(addresses, r.address)
		}
	}
	how.node, how.checkedAt = o.address, now
	for _, address := range addresses {
		a := l.absenceOf(address)
		how.address = address
		how.Removed = how.Removed || a.Removed
		*a = how
	}
	l.changed = true
}

// Dismissed records that the cluster has removed the member at an address.
func (l *Lobby) Dismissed(address string) { l.absenceOf(address).Removed = true }

// Miss is the way in which an attempt to connect has failed.
type Miss uint8

const (
	// Unanswered covers every failure but the other two.
	Unanswered Miss = iota
	// Refused means that nothing listens at any of the node's addresses.
	Refused
	// StillLeaving means that the process that has said goodbye has yet to exit.
	StillLeaving
)

// Missed records that an attempt or a whole search, which started at began, has failed.
func (l *Lobby) Missed(now, began time.Duration, address string, how Miss) {
	a, limit := l.absenceOf(address), l.cfg.OutageLimit
	// A few attempts long ago, at an address that never had a session, say nothing about the time since.
	outdated := a.node == "" && a.checkedAt-a.Since < limit && began-a.checkedAt > limit
	if a.Since == 0 || outdated {
		a.Since = began
	}
	if how == StillLeaving {
		a.GoodbyeAt = now
	}
	a.last, a.checkedAt = how, now
	l.changed = true
}

// Returned forgets the absence of a node that has connected. It returns the routes whose resolvers should make their next attempt now.
func (l *Lobby) Returned(node string) (hurry []*Route) {
	l.absences.remove(func(a *Absence) bool { return a.address == node || a.node == node })
	return l.BackloggedFor(node)
}

// Expected reports whether a shutdown has reason to make more than one attempt at an address.
func (l *Lobby) Expected(now time.Duration, address string) bool {
	a := l.Absence(address)
	expired := a.Since != 0 && now-a.Since >= l.cfg.OutageLimit
	return !a.SaidGoodbye() && !a.Removed && a.last != Refused && !expired
}

// WaitEnds returns from when a sender without a deadline fails instead of waiting for a route's backlog, or 0 if there is no such time yet.
// A message can outwait a restart. A reply cannot, since its caller ends with the process.
func (l *Lobby) WaitEnds(r *Route, m *Message) time.Duration {
	r = cmp.Or(l.Find(r.address), r)
	a, limit := l.Absence(r.address), l.cfg.OutageLimit
	switch {
	case a.Since == 0 || r.Outbox() != nil || a.checkedAt < r.usedAt-recentCheck:
		return 0
	case m.IsReply() && a.SaidGoodbye():
		return a.Since
	case len(l.Recheck(r)) > 0:
		return 0
	case m.IsReply() && a.last == Refused:
		return a.Since + min(l.cfg.RefusalLimit, limit)
	case a.SaidGoodbye():
		// The next process cannot start while this one waits for a silent peer. A longer shutdown may be waiting for the sender itself.
		return min(a.GoodbyeAt, a.Since+limit) + limit
	}
	return a.Since + limit
}

// Recheck returns the route if its resolver should make its next attempt now. The peer may have returned during the pause, so no send fails
// before one more refusal after the backlog has filled. That takes a round trip, whereas asking a silent host would stall the sender.
func (l *Lobby) Recheck(r *Route) (hurry []*Route) {
	r = cmp.Or(l.Find(r.address), r)
	if a := l.Absence(r.address); a.last == Refused && a.checkedAt < r.backlog.fullAt {
		return []*Route{r}
	}
	return nil
}

// gone reports whether that time has come.
func (l *Lobby) gone(now time.Duration, r *Route, m *Message) bool {
	ends := l.WaitEnds(r, m)
	return ends != 0 && now >= ends
}
