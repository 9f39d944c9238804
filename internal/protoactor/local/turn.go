package local

import (
	"cmp"
	"errors"
	"reflect"
	"sync"
	"sync/atomic"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/internal/base/cause"
	"railyard/internal/protoactor"
)

// Turn continues a handler later, in the same incarnation and with the same message.
//
// It travels as a system message, so it needs no slot in a bounded mailbox, and waits for no backlog or PoisonPill. But a system message
// also passes a suspended mailbox, and could keep user messages waiting forever. A Turn that arrives at such a time is held until the
// mailbox has taken its next user message.
type Turn struct {
	context        actor.Context
	process        actor.Process
	sender         *actor.PID
	message        any // calls take
	run, abandoned func()
	over           atomic.Bool // one of the two has been called
	chainedAt      uint64      // if another Turn has made this one, turns.messages at that time

	jobs *Jobs // may be nil
	job  *job  // nil if the Turn is part of none. Owner: jobs.mu.

	following sync.Once
	to        *Incarnation
	unfollow  func()
}

// turns is what an actor's goroutine knows about its Turns.
type turns struct {
	messages uint64 // the user messages that the mailbox has taken
	paused   bool   // the actor may have failed since the last of them
	running  *Turn  // nil in any other handler
	held     []*Turn
}

// WakeUp is a user message that the actor never gets. It shows that the mailbox is not suspended.
type WakeUp struct {
	Mark uint8 // 0, unless a Mover has posted it
}

// ErrActorEnded is the cause of a request whose actor has ended in the middle of it.
var ErrActorEnded = errors.New("the actor stopped or restarted while it was serving the request")

var errActorEnded = cause.WithOutcome(ErrActorEnded, cause.ErrOutcomeUnknown)

// NewTurn is called in an actor's goroutine. Either run is called there, after Request, or abandoned, once the incarnation is ending.
// abandoned must not block. jobs may be nil.
func NewTurn(c actor.Context, jobs *Jobs, run, abandoned func()) *Turn {
	t := &Turn{context: c, sender: c.Sender(), jobs: jobs, run: run, abandoned: abandoned}
	if _, stopped := c.Message().(*actor.Stopped); !stopped { // otherwise the name may be a successor's
		t.process, _ = c.ActorSystem().ProcessRegistry.GetLocal(c.Self().Id)
	}
	if protoactor.MailboxOf(t.process).Spawning() { // this is actor.WithOnInit
		go t.follow()
	} else {
		t.begin()
	}
	t.message = protoactor.Continuation(protoactor.Current(t.context), t.take)
	return t
}

// begin binds the Turn to the incarnation in whose handler it is called.
func (t *Turn) begin() {
	t.following.Do(t.bind)
	if t.to == nil {
		return
	}
	t.jobs.begin(t)
	l := t.to.life
	if l.unhooked { // no other sign may come that the actor has survived a failure
		l.resumeTurns()
		return
	}
	t.context = l.Context()
	if l.turns.running != nil {
		t.chainedAt = l.turns.messages
	}
}

// follow binds the Turn to its incarnation, once the actor has one.
func (t *Turn) follow() {
	AwaitSpawn(t.context.ActorSystem(), protoactor.MailboxOf(t.process))
	t.following.Do(t.bind)
}

func (t *Turn) bind() {
	to := Current(t.context.ActorSystem(), t.context.Self().Id, t.process)
	// Protoactor can restart an actor that has stopped without hooks, and whose name is another's.
	if to == nil || !to.life.unhooked && to.life.Self != t.context.Self() {
		t.abandon()
		return
	}
	t.to = to
	t.unfollow = to.afterEnd(t.abandon, true)
}

// Request asks for the turn. It may block as a send to the actor does.
func (t *Turn) Request() {
	t.follow()
	if !t.over.Load() {
		t.process.SendSystemMessage(nil, t.message)
	}
}

func (t *Turn) abandon() {
	if t.over.Swap(true) {
		return
	}
	defer t.jobs.end(t)
	t.abandoned()
	err := errActorEnded
	if t.to != nil && t.to.life.mover() != nil {
		err = cmp.Or(t.to.life.mover().ExplainEnd(t.sender), err)
	}
	if request, ok := protoactor.Bound(t.sender).(Request); ok {
		request.Pass()
		request.Drop(err)
	}
}

// take runs in the actor's goroutine.
func (t *Turn) take() {
	l := t.to.life
	chained := t.chainedAt != 0 && t.chainedAt == l.turns.messages
	switch {
	case t.to.Ended() || protoactor.Ending(t.context) || l.unhooked && protoactor.Stopping(l.process):
		t.abandon()
	case l.turns.paused || chained && protoactor.MailboxOf(l.process).Box.UserMessageCount() > 0:
		l.hold(t)
	case !t.over.Swap(true):
		t.unfollow()
		if l.mover() != nil {
			l.continueGrain(t)
		} else {
			l.run(t)
		}
	}
}

// continueGrain is a function of its own so that ContinuesGrain can find it on the stack.
func (l *Life) continueGrain(t *Turn) { l.run(t) }

// ContinuesGrain reports whether a function, named as in a stack trace, runs a grain's continuation.
func ContinuesGrain(function string) bool {
	return function == reflect.TypeFor[Life]().PkgPath()+".(*Life).continueGrain"
}

// run runs a Turn, as a handler of the request that it continues.
func (l *Life) run(t *Turn) {
	returned := false
	l.turns.running = t
	mover := l.mover()
	if mover != nil {
		mover.BeforeHandler()
	}
	defer func() {
		l.turns.running, l.turns.paused = nil, !returned
		t.jobs.end(t)
	}()
	if request, ok := protoactor.Bound(t.sender).(Request); ok && !l.unhooked {
		request.Pass()
		l.serve(request, t.run)
	} else {
		t.run()
	}
	if mover != nil {
		mover.AfterContinuation()
	}
	returned = true
}

func (l *Life) hold(t *Turn) {
	if l.turns.held == nil && !l.unhooked && !protoactor.MailboxOf(l.process).Backlogged() {
		l.outbox.Post(l.System, l.Self, l.process, WakeUp{})
	}
	l.turns.held = append(l.turns.held, t)
}

// resumeTurns is called when the mailbox is known not to be suspended. The held Turns follow the current handler.
func (l *Life) resumeTurns() {
	held := l.turns.held
	l.turns.paused, l.turns.held = false, nil
	for _, t := range held {
		t.Request()
	}
}
