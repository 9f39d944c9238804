package local

import "github.com/asynkron/protoactor-go/actor"

// Mover decides which messages a grain gets, and when the grain stops. Package grain implements it. No method blocks. NoteFollowUp, Wake
// and ExplainEnd are called in any goroutine, and the other methods in the actor's.
type Mover interface {
	// Admit takes a message from the mailbox, and returns the message that the grain gets now, or nil.
	Admit(message any) any
	// BeforeHandler precedes each handler and continuation.
	BeforeHandler()
	// AfterHandler follows the handler of a message. request is nil unless the node tracks the message as one. open is false if the
	// request has ended.
	AfterHandler(message any, request Request, open bool)
	// AfterContinuation follows each continuation.
	AfterContinuation()
	// NoteWork records that the handler of a message has begun a job.
	NoteWork(message any)
	// NoteFollowUp records that the grain has given work to an actor.
	NoteFollowUp(to *actor.PID)
	// HasFollowUp reports whether the last handler has given work to the grain or its child.
	HasFollowUp() bool
	// Wake follows the end of the grain's last job.
	Wake()
	// ReturnAll follows the grain's stop.
	ReturnAll()
	// ExplainEnd returns the error for the sender of a request whose Await the move has cut off, and nil if something else has.
	ExplainEnd(sender *actor.PID) error
}

// Movable gives an actor the Mover that build returns. It does not call build for a process without hooks.
func Movable(process actor.Process, build func(*Life) Mover) {
	if l := follow(process); l != nil {
		m := build(l)
		l.moves.Store(&m)
	}
}

// mover returns nil unless the actor is a grain.
func (l *Life) mover() Mover {
	if m := l.moves.Load(); m != nil {
		return *m
	}
	return nil
}

// Process returns the actor's process.
func (l *Life) Process() *actor.ActorProcess { return l.process }

// HasJobs reports whether the actor has an open job.
func (l *Life) HasJobs() bool { return l.jobs.Load() > 0 }

// Stopped reports whether the actor has left the registry.
func (l *Life) Stopped() bool { return l.stopped.Load() }

// Wake posts w to the actor, behind all that is in its mailbox. It never blocks.
func (l *Life) Wake(w WakeUp) { l.outbox.Post(l.System, l.Self, l.process, w) }
