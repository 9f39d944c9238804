package flow

import (
	"encoding/binary"
	"unsafe"

	"github.com/asynkron/protoactor-go/actor"
)

const (
	// awaitMemory approximates what an open Await takes of the heap.
	awaitMemory = 1 << 10
	// Small messages are held without a charge until they take an eighth of the budget, or minExempt. Long polls would otherwise use up
	// the credit that the message which ends them needs.
	minExempt = 16 << 20
	// searched bounds the search for a message's charge. That is near the front, unless local messages keep the mailbox long.
	searched = 512
)

// holds are an inlet's messages that have been processed, and stay charged because an Await is open.
//
// Owner: Inlet.mu.
type holds struct {
	byKey         map[uintptr]*hold
	byPeer        map[*inflow]*peerHolds
	memory, fixed uint64 // as in charges
}

// hold is one such message.
type hold struct {
	charge // it has no account if the message is exempt
	awaits int
}

// peerHolds keeps back as many credit marks as cover a peer's held messages, so that these count against their target's share.
type peerHolds struct {
	size, marked uint64
	marks        []charge
}

// keyOf identifies a message for as long as it is in use, without keeping it in memory.
func keyOf(message any) uintptr {
	message = actor.UnwrapEnvelopeMessage(message)
	return (*[2]uintptr)(unsafe.Pointer(&message))[1]
}

func markSize(c *charge) uint64 {
	size, _ := binary.Uvarint(c.mark)
	return size
}

// Hold keeps the message that an actor has in hand charged, until release is called, once. Neither blocks.
func (t *Table) Hold(id string, message any) (release func()) {
	if _, system := message.(actor.SystemMessage); system { // it has no charge, and none must stand in for it
		return func() {}
	}
	t.mu.Lock()
	own, routers := t.byID[id], t.routers
	t.mu.Unlock()
	if h := own.hold(id, keyOf(message)); h != nil {
		return func() { own.release(h) }
	}
	for _, l := range routers {
		if h := l.hold(id, keyOf(message)); h != nil {
			return func() { l.release(h) }
		}
	}
	return func() {}
}

// hold returns nil if the inlet has no such message for the actor with that id. The inlet may be nil.
func (l *Inlet) hold(id string, key uintptr) *hold {
	if l == nil {
		return nil
	}
	var done refunds
	l.mu.Lock()
	defer func() {
		l.mu.Unlock()
		done.pay()
		done.collect()
	}()
	switch {
	case l.to == nil || !l.to.serves(id):
		return nil
	case l.holds != nil && l.holds.byKey[key] != nil:
		l.holds.byKey[key].awaits++
		return l.holds.byKey[key]
	case l.lagging != nil:
		done = l.keepMarks(l.settleRouter(nil))
	default:
		done = l.keepMarks(l.recent.settle(l.pending()+1, nil)) // a custom mailbox counts the message in hand as processed
	}
	q, c := l.chargeOf(key)
	if c == nil {
		return nil
	}
	if l.holds == nil {
		l.holds = &holds{byKey: make(map[uintptr]*hold), byPeer: make(map[*inflow]*peerHolds)}
	}
	h := &hold{l.detach(q, c), 1}
	h.key, l.holds.byKey[key] = key, h
	return h
}

// chargeOf finds the charge of a large message. Small ones have no key, and a router's may be settled out of order, so for those the
// oldest charge stands in.
func (l *Inlet) chargeOf(key uintptr) (in *charges, found *charge) {
	for _, q := range l.queues() {
		all := q.all()
		for i := range min(len(all), searched) {
			switch c := &all[i]; {
			case c.held == c.count:
			case c.key == key:
				return q, c
			case found == nil && (c.size <= chargeSize || l.lagging != nil):
				in, found = q, c
			}
		}
	}
	return in, found
}

// detach takes one message's part out of a charge, which is then settled without it.
func (l *Inlet) detach(q *charges, c *charge) charge {
	n, in, t := uint64(c.count-c.held), c.account.in, l.table
	part := charge{account: c.account, count: 1, bytes: c.bytes / n, size: c.size / n, memory: c.memory/n + awaitMemory}
	if part.size <= chargeSize {
		if t.exempt.Add(-int64(part.memory)) >= 0 {
			return charge{memory: part.memory}
		}
		t.exempt.Add(int64(part.memory))
	}
	if q.memory, l.holds.memory = q.memory-c.memory/n, l.holds.memory+part.memory; in.fixed {
		q.fixed, l.holds.fixed = q.fixed-c.memory/n, l.holds.fixed+part.memory
	}
	c.held, c.bytes, c.size, c.memory = c.held+1, c.bytes-part.bytes, c.size-part.size, c.memory-c.memory/n
	in.add(0, awaitMemory)
	if l.holds.byPeer[in] == nil {
		l.holds.byPeer[in] = new(peerHolds)
	}
	l.holds.byPeer[in].size += part.size
	l.checkHeavy(l.holds.memory)
	return part
}

// keepMarks takes the credit marks that held messages need out of done. Called with the lock held.
func (l *Inlet) keepMarks(done refunds) refunds {
	if l.holds == nil {
		return done
	}
	rest := done[:0]
	for _, c := range done {
		if p, size := l.holds.byPeer[c.account.in], markSize(&c); p != nil && size > 0 && p.marked+size <= p.size+c.account.in.step {
			p.marked, p.marks = p.marked+size, append(p.marks, c)
		} else {
			rest = append(rest, c)
		}
	}
	return rest
}

func (l *Inlet) release(h *hold) {
	var done refunds
	l.mu.Lock()
	if h.awaits--; h.awaits == 0 {
		if h.account == nil {
			l.table.exempt.Add(int64(h.memory))
		} else {
			done = l.holds.refund(&h.charge)
			l.released++
		}
		if delete(l.holds.byKey, h.key); len(l.holds.byKey) == 0 {
			l.holds = nil
		}
	}
	l.mu.Unlock()
	done.pay()
	done.collect()
}

// refund returns a held charge, and the marks that the others do not need.
func (s *holds) refund(c *charge) refunds {
	in, done := c.account.in, refunds{*c}
	if s.memory -= c.memory; in.fixed {
		s.fixed -= c.memory
	}
	p := s.byPeer[in]
	if p.size -= c.size; p.size == 0 {
		delete(s.byPeer, in)
	}
	for len(p.marks) > 0 && (p.size == 0 || p.marked > p.size+in.step) {
		done, p.marked, p.marks = append(done, p.marks[0]), p.marked-markSize(&p.marks[0]), p.marks[1:]
	}
	return done
}

// held returns the memory of the held messages that are charged. Called with the lock held.
func (l *Inlet) held() (memory, fixed uint64) {
	if l.holds == nil {
		return 0, 0
	}
	return l.holds.memory, l.holds.fixed
}
