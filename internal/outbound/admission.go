package outbound

import (
	"errors"
	"time"
)

// Reasons why a message has to wait.
var (
	errQueued = errors.New("earlier messages wait for credit")
	errShare  = errors.New("the actor has its share of the window in flight")
	errWindow = errors.New("the peer's actors have not processed earlier messages")
	errMemory = errors.New("the peer has not set enough of its Config.MaxMemory aside for this node")
	errPaused = errors.New("the actor holds its share of the peer's Config.MaxMemory")
)

// priority protects a large message from starvation by smaller ones, which would take each bit of credit as it returns.
//
// Later messages to other targets cannot simply wait behind it, because the missing credit may be held by an actor that never returns it.
// So they pass until they have taken a quarter of the window. Then they are held for as long as credit keeps coming back.
type priority struct {
	entry  *entry // the oldest that is within its target's share, but does not fit the window; nil if there is none
	passed uint64 // bytes sent ahead of entry
	// While later messages are held, holdUntil is when to check whether more of the window is free than freeBefore.
	holdUntil  time.Duration
	freeBefore uint64
}

// holdFor is how long later messages are held without any credit coming back.
const holdFor = 250 * time.Millisecond

// obstacle returns why a new message has to wait, or nil.
func (o *Outbox) obstacle(target *Name, cost uint64) error {
	if o.Waiting() && o.queues.byTarget[target.S] != nil {
		return errQueued
	}
	return o.shortage(target, cost)
}

// shortage returns why a message has to wait although no earlier one to its target does, or nil.
//
// A target may have as many bytes in flight as remain free: half of the window if it is alone, a third each for two, and so on. Slow actors
// therefore leave credit for the others. While an entry has priority, other targets get only their minimum share. Control messages may
// also use the reserve, and yield to no one.
func (o *Outbox) shortage(target *Name, cost uint64) error {
	if o.window.pauses(target.S, cost) {
		return errPaused
	}
	window, used, yielding := o.s.PeerWindow(), o.inUse(), o.priority.entry != nil
	most := window - o.reserve()
	limit := min(most, o.s.PeerWindowSize())
	if !yielding && 2*used+cost <= limit { // the usual case: no target can have reached its share, so none is looked up
		return nil
	}
	if o.isControl(target, cost) {
		most, limit, yielding = window, o.controlLimit(), false
	}
	inFlight := o.credit.inFlight(o.s, target)
	// Unless it is marked whenever it waits, a target needs its minimum share: the bytes since its last mark count as in flight.
	aboveMinimum := inFlight > window/minShareDivisor
	overShare := inFlight+cost+used > limit && (aboveMinimum || inFlight > 0 && o.resizable())
	switch {
	case overShare || yielding && aboveMinimum:
		return errShare
	case yielding && o.priority.passed > window/4:
		return errQueued
	case used+cost > most:
		return errWindow
	case used+cost > limit:
		return errMemory
	}
	return nil
}

// admitted records that a message or notification was sent while others may be waiting.
func (o *Outbox) admitted(now time.Duration, target string, cost uint64) {
	o.queues.progressed(now, target)
	p := &o.priority
	if p.entry == nil {
		return
	}
	p.passed += cost
	if p.passed > o.s.PeerWindow()/4 {
		p.holdUntil, p.freeBefore = now+holdFor, o.Free()
	}
}

// reviewHold extends the hold on later messages if credit has come back, and otherwise lets another quarter of the window pass.
func (o *Outbox) reviewHold(now time.Duration) {
	p := &o.priority
	if !o.stopped.Load() && o.Free() > p.freeBefore {
		p.holdUntil, p.freeBefore = now+holdFor, o.Free()
		return
	}
	p.passed, p.holdUntil = 0, 0
	o.Serve(now)
}
