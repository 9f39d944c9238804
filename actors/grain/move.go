package grain

import (
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/internal/base/cause"
	"railyard/internal/base/peerclock"
	"railyard/internal/protoactor"
	"railyard/internal/protoactor/local"
	"railyard/rma"
)

// A grain that has to move handles its backlog, and goes on until it is idle, or its limit has come. To let it get idle, a call that may
// add work is held for as long as its caller can wait. docs/internals/cluster.md has the reasons.
//
// This file has a move's course. move_backlog.go has the rules for a backlog, move_work.go finds out what keeps a grain busy, move_hold.go
// which calls wait, and move_laps.go when an idle grain has seen enough of its mailbox.

var errCutByMove = rma.Unknown(cause.Reword(local.ErrActorEnded, "the grain had to move before its Await had finished"))

// moveState is how far a move has come. It only advances, and may skip states.
type moveState int32

const (
	moveServing   moveState = iota // the grain has not been told to move
	moveBegun                      // the grain has been told, and has not been found busy
	moveLingering                  // the grain has been found busy, and still takes messages
	moveStopping                   // the grain has returned the messages that were left
	moveOverdue                    // the grain stops although it may be busy
	moveCut                        // the grain stops even if it has a backlog
)

// The marks of the wake-ups that a move posts to its own grain. Each comes back after all that was in the mailbox.
const (
	markDeparture = iota + 1
	markLap
	markBacklog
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
	cutOff  int   // how many more messages were in the mailbox when the move stopped the grain
	locals  int   // the local one-way messages among them so far
	stay    *stay // nil unless the grain has reached the departure, and has not stopped
}

// stay has the messages that a moving grain has taken from its mailbox, and has yet to handle.
type stay struct {
	ready []any
	held  []heldMessage
	due   time.Time // the earliest until in held
	// timer wakes the grain at wakeAt.
	timer  *time.Timer
	wakeAt time.Time

	laps    laps
	backlog backlog
	closed  bool // the application has poisoned the grain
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

// begin makes the grain stop once it has processed its mailbox and is idle. Call it at most once.
func (m *move) begin(limit time.Time) {
	m.began = time.Now()
	m.limit.Store(&limit)
	m.advance(moveBegun)
	m.life.Wake(local.WakeUp{Mark: markDeparture})
}

// changeLimit replaces the limit by the result of f.
func (m *move) changeLimit(f func(time.Time) time.Time) {
	for {
		if old := m.limit.Load(); m.limit.CompareAndSwap(old, new(f(*old))) {
			return
		}
	}
}

// shorten brings the limit forward, if it is later than that. It never blocks.
func (m *move) shorten(to time.Time) {
	m.changeLimit(func(limit time.Time) time.Time { return slices.MinFunc([]time.Time{limit, to}, time.Time.Compare) })
	m.Wake()
}

// cut makes the grain stop after its running handler, because its member must go. It never blocks.
func (m *move) cut() {
	m.advance(moveCut)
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
		m.allow(time.Since(m.began))
	case wakeUp.Mark == markLap && m.stay != nil:
		m.stay.laps.finish()
	case wakeUp.Mark == markBacklog && m.stay != nil:
		m.finishBacklog()
	}
	if !m.is(moveServing) {
		m.callers.progress.Store(int64(peerclock.Now()))
	}
	switch {
	case protoactor.Ending(m.life.Context()):
		m.ReturnAll()
		m.cutOff--
		cutOff := m.cutOff >= 0 && isOneWay(message)
		if own || m.passesStop(message) && (!cutOff || !m.life.Stopped()) {
			return message
		}
		m.drop(message, cutOff)
		return nil
	case m.stay == nil && m.mustGo(): // it has not reached the departure
		if !own {
			m.drop(message, true)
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

// drop reports a message that the grain does not get. cutOff means that the move has stopped the grain while it had the message.
func (m *move) drop(message any, cutOff bool) {
	if h, ok := message.(*local.Handout); ok { // its topic sends the rest to the next activation
		h.End()
		return
	}
	m.dropped = m.dropped || !isRequest(message) || !m.callers.termsOf(message).blocks
	if !m.life.Leave(message) && cutOff && isOneWay(message) {
		m.countLocal()
	}
}

// next returns the message that a moving grain gets now, or nil.
func (m *move) next() any {
	s, busy := m.stay, m.busy()
	if busy && len(s.held) > 0 && !s.due.After(time.Now()) {
		s.release()
	}
	quiet := !busy && len(s.ready) == 0
	switch {
	case m.mustGo(), s.closed && (!busy || len(s.ready) > 0):
		return m.stop()
	case !s.backlog.running() && m.mayStop(busy) && !m.beginBacklog(busy):
		return m.stop()
	case s.backlog.running():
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

func (m *move) overdue() bool { return !time.Now().Before(*m.limit.Load()) }

// mayStop reports whether the grain's time is up, or it is idle and has taken enough laps.
func (m *move) mayStop(busy bool) bool {
	s := m.stay
	enough := time.Since(m.began) > lapTime.of(m.limit.Load().Sub(m.began)) || s.laps.idle >= maxLaps
	return m.overdue() || !busy && !s.laps.running() && (len(s.ready) == 0 && s.laps.state == afterQuietLap || enough && len(s.ready) <= 1)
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
	if m.overdue() {
		m.advance(moveOverdue)
	}
	s := m.stay
	if s == nil || !s.closed {
		m.cutOff = m.inMailbox()
	}
	m.endStay(s != nil && !s.closed)
	return &actor.PoisonPill{}
}

// ReturnAll implements local.Mover.
func (m *move) ReturnAll() { m.endStay(false) }

// endStay sends the callers that the grain has kept waiting to the next activation. cutOff is as for drop.
func (m *move) endStay(cutOff bool) {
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
		m.drop(message, cutOff)
	}
	for _, h := range s.held {
		m.drop(h.message, cutOff)
	}
}

// ExplainEnd implements local.Mover. It also fails a future of this node, which would otherwise time out.
func (m *move) ExplainEnd(sender *actor.PID) error {
	if moveState(m.state.Load()) < moveOverdue {
		return nil
	}
	if sender.GetAddress() == m.life.Self.Address {
		future, _ := m.life.System.ProcessRegistry.GetLocal(sender.Id)
		go protoactor.FailFuture(future, errCutByMove)
	}
	return errCutByMove
}
