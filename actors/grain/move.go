package grain

import (
	"strings"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/internal/base/cause"
	"railyard/internal/protoactor"
	"railyard/internal/protoactor/local"
	"railyard/rma"
)

// A grain that has to move goes on until it is idle, or its limit has come. To let it get idle, a call that may add work is held for as
// long as its caller can wait. docs/internals/cluster.md has the reasons.
//
// This file has a move's course. move_work.go finds out what keeps a grain busy, move_hold.go which calls wait, and move_laps.go when an
// idle grain has seen enough of its mailbox.

var errCutByMove = rma.Unknown(cause.Reword(local.ErrActorEnded, "the grain had to move before its Await had finished"))

// moveState is how far a move has come. It only advances, and may skip states.
type moveState int32

const (
	moveServing   moveState = iota // the grain has not been told to move
	moveBegun                      // the grain has been told, and has not been found busy
	moveLingering                  // the grain has been found busy, and still takes messages
	moveStopping                   // the grain has returned the messages that were left
	moveOverdue                    // the grain stops even if it is busy
)

// The marks of the wake-ups that a move posts to its own grain. Each comes back after all that was in the mailbox.
const (
	markDeparture = iota + 1
	markLap
)

// move is the part of a grain that decides when the grain stops. It implements local.Mover.
type move struct {
	life    *local.Life
	callers *callers

	state atomic.Int32              // a moveState
	began time.Time                 // set by begin
	limit atomic.Pointer[time.Time] // nil before begin

	work
	// Owner of the rest: the actor's goroutine.
	dropped bool  // a message is lost whose sender may have gone on
	stay    *stay // nil unless the grain has reached the departure, and has not stopped
}

// stay has the messages that a moving grain has taken from its mailbox, and has yet to handle.
type stay struct {
	ready []any
	held  []heldMessage
	due   time.Time // the earliest until in held
	timer *time.Timer

	laps   laps
	closed bool // the application has poisoned the grain
}

// newMove marks an actor as a grain, whose callers try again elsewhere if they get a dead letter. It returns nil for a process without
// hooks.
func newMove(process actor.Process, callers *callers) (m *move) {
	local.Movable(process, func(life *local.Life) local.Mover {
		m = &move{life: life, callers: callers}
		return m
	})
	return m
}

func (m *move) is(state moveState) bool { return moveState(m.state.Load()) == state }

// advance enters a state, unless the move has come further.
func (m *move) advance(to moveState) {
	for {
		from := m.state.Load()
		if moveState(from) >= to || m.state.CompareAndSwap(from, int32(to)) {
			return
		}
	}
}

// begin makes the grain stop once it has processed its mailbox and is idle. Call begin at most once, and call end at the limit.
func (m *move) begin(limit time.Time) {
	m.began = time.Now()
	m.shorten(limit)
	m.advance(moveBegun)
	m.life.Wake(local.WakeUp{Mark: markDeparture})
}

// shorten announces that end comes earlier.
func (m *move) shorten(limit time.Time) { m.limit.Store(&limit) }

// end makes the grain stop even if it is busy. It never blocks.
func (m *move) end() {
	m.advance(moveOverdue)
	m.Wake()
}

// reachable reports whether a lookup may return the grain after begin. Unless the lookup is eager, it waits as a call would: whoever
// gets the PID may call it without a retry. m may be nil.
func (m *move) reachable(eager bool) bool {
	if m == nil || !m.is(moveLingering) || protoactor.Stopping(m.life.Process()) {
		return false
	}
	return eager || !m.holdUntil(lookupPatience.of(m.callers.timeout)).After(time.Now())
}

// Wake implements local.Mover. It makes a moving grain check whether it may stop.
func (m *move) Wake() {
	if m.limit.Load() != nil {
		m.life.Wake(local.WakeUp{})
	}
}

// Admit implements local.Mover.
func (m *move) Admit(message any) any {
	wakeUp, own := message.(local.WakeUp)
	switch {
	case wakeUp.Mark == markDeparture:
		m.stay = new(stay)
	case wakeUp.Mark == markLap && m.stay != nil:
		m.stay.laps.finish()
	}
	switch {
	case protoactor.Ending(m.life.Context()):
		m.ReturnAll()
		if own || m.passesStop(message) {
			return message
		}
		m.drop(message)
		return nil
	case m.stay == nil && m.is(moveOverdue): // its time is up before it has reached the departure
		if !own {
			m.drop(message)
		}
		return m.stop()
	case m.stay == nil:
		return message
	case !own:
		m.take(message)
	}
	return m.next()
}

// passesStop reports whether a grain gets a message after Stopping, as it would in protoactor while its children stop. The grain has saved
// its state by then, so only its children may still ask it anything.
func (m *move) passesStop(message any) bool {
	if sender := actor.UnwrapEnvelopeSender(message); sender != nil {
		return !m.life.Stopped() && strings.HasPrefix(sender.Id, m.life.Self.Id+"/")
	}
	return m.life.Stopped() || !m.dropped || !m.callers.mayBeRemote(actor.UnwrapEnvelopeMessage(message))
}

func (m *move) drop(message any) {
	m.dropped = m.dropped || !isCall(message) || !m.callers.termsOf(message).blocks
	m.life.Leave(message)
}

// next returns the message that a moving grain gets now, or nil.
func (m *move) next() any {
	s, busy := m.stay, m.busy()
	if busy && len(s.held) > 0 && !s.due.After(time.Now()) {
		s.release()
	}
	quiet := !busy && len(s.ready) == 0
	enough := time.Since(m.began) > lapTime.of(m.limit.Load().Sub(m.began)) || s.laps.idle >= maxLaps
	switch {
	case m.is(moveOverdue), s.closed && (!busy || len(s.ready) > 0):
		return m.stop()
	case !busy && !s.laps.running() && (quiet && s.laps.state == afterQuietLap || enough && len(s.ready) <= 1):
		return m.stop()
	case !s.laps.running() && (!busy || len(s.ready) > 0):
		s.laps.begin(busy)
		m.life.Wake(local.WakeUp{Mark: markLap})
	}
	if !quiet {
		s.laps.disturb()
	}
	if busy {
		m.advance(moveLingering)
		m.setTimer()
	}
	return m.pop()
}

// pop returns the first ready message, or nil. After a PoisonPill the grain gets no more, but its Awaits keep their time: the grain may
// only have found itself unused because its calls are held.
func (m *move) pop() any {
	s := m.stay
	if len(s.ready) == 0 {
		return nil
	}
	message := s.ready[0]
	s.ready[0] = nil
	s.ready = s.ready[1:]
	if _, poison := actor.UnwrapEnvelopeMessage(message).(*actor.PoisonPill); poison {
		s.closed = true
		return nil
	}
	return message
}

func (m *move) stop() any {
	m.ReturnAll()
	return &actor.PoisonPill{}
}

// ReturnAll implements local.Mover. It ends the stay, and sends the callers that the grain has kept waiting to the next activation.
func (m *move) ReturnAll() {
	s := m.stay
	if s == nil {
		return
	}
	m.stay = nil
	m.advance(moveStopping) // first, or the callers would be sent here again
	if s.timer != nil {
		s.timer.Stop()
	}
	for _, message := range s.ready {
		m.drop(message)
	}
	for _, h := range s.held {
		m.drop(h.message)
	}
}

// ExplainEnd implements local.Mover. It also fails a future of this node, which would otherwise time out.
func (m *move) ExplainEnd(sender *actor.PID) error {
	if !m.is(moveOverdue) {
		return nil
	}
	if sender.GetAddress() == m.life.Self.Address {
		future, _ := m.life.System.ProcessRegistry.GetLocal(sender.Id)
		go protoactor.FailFuture(future, errCutByMove)
	}
	return errCutByMove
}
