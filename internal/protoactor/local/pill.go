package local

import (
	"reflect"
	"slices"
	"sync/atomic"

	"github.com/asynkron/protoactor-go/actor"
)

// delayedPill is an actor's PoisonPill while it waits for jobs.
type delayedPill struct {
	jobs    atomic.Int32 // those that delay it during a shutdown
	open    atomic.Int32 // all the actor's jobs
	moving  atomic.Bool  // all jobs delay it
	waiting atomic.Bool  // the actor has reached it
	waited  atomic.Bool  // it has been waiting at some time
	// Owner of the rest: the actor's goroutine.
	message any
	// beginJobs has the types of the messages that have begun a job.
	beginJobs []reflect.Type
}

func (p *delayedPill) noteJob(message any) {
	p.open.Add(1)
	if t := reflect.TypeOf(message); !slices.Contains(p.beginJobs, t) {
		p.beginJobs = append(p.beginJobs, t)
	}
}

// admits reports whether a message passes the waiting pill of a move. The jobs may need it, as a long poll needs the next post. But those
// of a type that has begun a job stay behind, or a busy actor would never stop.
func (p *delayedPill) admits(message any) bool {
	message = actor.UnwrapEnvelopeMessage(message)
	_, poison := message.(*actor.PoisonPill)
	return !poison && p.moving.Load() && p.open.Load() > 0 && !slices.Contains(p.beginJobs, reflect.TypeOf(message))
}

func (p *delayedPill) delayed() bool {
	return p.jobs.Load() > 0 || p.moving.Load() && p.open.Load() > 0
}

// passPill returns the user message that the actor gets now, or nil. Messages behind a waiting pill are dead letters, as they would be
// if the actor had stopped, unless the pill admits them.
func (l *Life) passPill(message any) any {
	p := &l.pill
	if p.message == nil {
		if _, poison := actor.UnwrapEnvelopeMessage(message).(*actor.PoisonPill); !poison {
			return message
		}
		p.message = message
		p.waiting.Store(true) // before the jobs are read: the last job then either sees this, or has ended
		p.waited.Store(true)
	} else if _, own := message.(wakeUp); !own {
		if p.admits(message) {
			return message
		}
		l.deadLetter(message)
	}
	if p.delayed() {
		return nil
	}
	message, p.message = p.message, nil
	p.waiting.Store(false)
	return message
}

// wakePill lets a waiting pill go on if nothing delays it any more. It reports whether one was waiting.
func (l *Life) wakePill() bool {
	waiting := l.pill.waiting.Load()
	if waiting && !l.pill.delayed() {
		l.outbox.Post(l.System, l.Self, l.process, wakeUp{})
	}
	return waiting
}

// Move prepares a grain for its move. The zero value belongs to a process without hooks, and does nothing.
type Move struct{ life *Life }

// Movable marks an actor as one whose callers try again elsewhere. A message with a sender that is still in its mailbox when it stops
// becomes a dead letter, so that a future need not time out.
func Movable(process actor.Process) Move {
	l := follow(process)
	if l != nil {
		l.movable.Store(true)
	}
	return Move{l}
}

// WaitForJobs sets whether a PoisonPill waits for all the actor's jobs. It never blocks.
func (m Move) WaitForJobs(wait bool) {
	if m.life != nil {
		m.life.pill.moving.Store(wait)
		m.life.wakePill()
	}
}

// HasWaited reports whether jobs have delayed the actor's PoisonPill.
func (m Move) HasWaited() bool { return m.life != nil && m.life.pill.waited.Load() }

// returnsToSender reports whether a message that the stopped actor discards becomes a dead letter.
func (l *Life) returnsToSender(message any) bool {
	return l.movable.Load() && actor.UnwrapEnvelopeSender(message) != nil
}
