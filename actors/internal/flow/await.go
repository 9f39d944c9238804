package flow

import (
	"unsafe"

	"github.com/asynkron/protoactor-go/actor"
)

// A message for which an Await is open has been processed, and returns its credit: that Await may be waiting for a later message. Its
// memory stays in the budget, and counts towards its actor's pause.

const (
	// awaitMemory approximates what an open Await takes of the heap.
	awaitMemory = 1 << 10
	// Small messages are not counted until they take an eighth of the budget, or minExempt. Long polls could otherwise pause their actor
	// for the message that ends them.
	minExempt = 16 << 20
	// searched bounds the search for a message's charge. That is near the front, unless local messages keep the mailbox long.
	searched = 512
)

// hold is a message for which Awaits are open. Owner: Inlet.mu.
type hold struct {
	awaits int
	memory int64
	exempt bool
}

// keyOf identifies a message for as long as it is in use, without keeping it in memory.
func keyOf(message any) uintptr {
	message = actor.UnwrapEnvelopeMessage(message)
	return (*[2]uintptr)(unsafe.Pointer(&message))[1]
}

// Hold keeps the memory of the message that an actor has in hand in the budget, until release is called, once. Neither blocks.
func (t *Table) Hold(id string, message any) (release func()) {
	if _, system := message.(actor.SystemMessage); system { // it has no charge, and none must stand in for it
		return func() {}
	}
	t.mu.Lock()
	inlets := append([]*Inlet{t.byID[id]}, t.routers...)
	t.mu.Unlock()
	key := keyOf(message)
	for _, l := range inlets {
		if l != nil && l.hold(id, key) {
			return func() { l.release(key) }
		}
	}
	return func() {}
}

// hold reports false if the inlet has no such message for the actor with that id.
func (l *Inlet) hold(id string, key uintptr) bool {
	var done refunds
	l.mu.Lock()
	defer func() {
		l.mu.Unlock()
		done.pay()
		done.collect()
	}()
	switch {
	case l.to == nil || !l.to.serves(id):
		return false
	case l.holds[key] != nil:
		l.holds[key].awaits++
		return true
	case l.lagging != nil:
		done = l.settleRouter(nil)
	default:
		done = l.recent.settle(l.pending()+1, nil) // a custom mailbox counts the message in hand as processed
	}
	c := l.chargeOf(key)
	if c == nil || c.account.in.fixed { // a peer that ignores pauses is outside the budget
		return false
	}
	h := &hold{awaits: 1, memory: int64(c.memory)/int64(c.count) + awaitMemory}
	if h.exempt = c.size <= chargeSize && l.table.exempt.Load() >= h.memory; l.holds == nil {
		l.holds = make(map[uintptr]*hold)
	}
	l.holds[key] = h
	l.count(h, h.memory)
	return true
}

// chargeOf finds the charge of a large message. Small ones have no key, and a router's may be settled out of order, so for those the
// oldest charge stands in.
func (l *Inlet) chargeOf(key uintptr) (found *charge) {
	for _, q := range l.queues() {
		all := q.all()
		for i := range min(len(all), searched) {
			switch c := &all[i]; {
			case c.count == 0:
			case c.key == key:
				return c
			case found == nil && (c.size <= chargeSize || l.lagging != nil):
				found = c
			}
		}
	}
	return found
}

func (l *Inlet) release(key uintptr) {
	l.mu.Lock()
	defer l.mu.Unlock()
	h := l.holds[key]
	if h.awaits--; h.awaits > 0 {
		return
	}
	if delete(l.holds, key); len(l.holds) == 0 {
		l.holds = nil
	}
	l.count(h, -h.memory)
}

// count adds a hold's memory, or takes it away. Called with the lock held.
func (l *Inlet) count(h *hold, memory int64) {
	t := l.table
	if h.exempt {
		t.exempt.Add(-memory)
		return
	}
	l.held += uint64(memory)
	l.checkHeavy(l.held)
	// Credit returns meanwhile, so the pause cannot wait for the next poll.
	if total := t.governor.awaited.Add(memory); total/t.planStep != (total-memory)/t.planStep {
		t.planSoon()
	}
}
