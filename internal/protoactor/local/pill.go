package local

import (
	"sync/atomic"

	"github.com/asynkron/protoactor-go/actor"
)

// delayedPill is an actor's PoisonPill while it waits for jobs during a shutdown.
type delayedPill struct {
	jobs    atomic.Int32 // those that delay it
	waiting atomic.Bool  // the actor has reached it
	message any          // Owner: the actor's goroutine.
}

func (p *delayedPill) delayed() bool { return p.jobs.Load() > 0 }

// passPill returns the user message that the actor gets now, or nil. Messages behind a waiting pill are dead letters, as they would be
// if the actor had stopped.
func (l *Life) passPill(message any) any {
	p := &l.pill
	if p.message == nil {
		if _, poison := actor.UnwrapEnvelopeMessage(message).(*actor.PoisonPill); !poison {
			return message
		}
		p.message = message
		p.waiting.Store(true) // before the jobs are read: the last job then either sees this, or has ended
	} else if _, own := message.(WakeUp); !own {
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
		l.outbox.Post(l.System, l.Self, l.process, WakeUp{})
	}
	return waiting
}
