package member

import (
	"slices"
	"sync"

	"github.com/asynkron/protoactor-go/actor"
)

// mostTurns is how many turns somebody takes who only wanted to post something: a rail's reader has other things to do.
const mostTurns = 16

// turns is the mailbox of the member's actor. Whoever posts something while no turn is being taken takes it, and what comes meanwhile: a
// write passes through four turns, and waking a goroutine for each would cost more than they do. Where that goes on for longer than
// mostTurns, a goroutine of its own takes over.
//
// Invariant: one goroutine takes turns at a time, in the order of posting, system messages first.
type turns struct {
	mu        sync.Mutex
	invoker   actor.MessageInvoker // Owner: mu; until it is there, messages wait
	system    line                 // Owner: mu
	user      line                 // Owner: mu
	taking    bool                 // Owner: mu
	suspended bool                 // Owner: mu; only system messages are taken
}

var _ actor.Mailbox = (*turns)(nil)

// RegisterHandlers implements actor.Mailbox. It needs no dispatcher.
func (b *turns) RegisterHandlers(invoker actor.MessageInvoker, _ actor.Dispatcher) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.invoker = invoker
}

// NonBlocking lets a rail's reader post directly. Other custom mailboxes are fed from a goroutine, because they might block.
func (*turns) NonBlocking() {}

// Start implements actor.Mailbox.
func (b *turns) Start() {}

// UserMessageCount implements actor.Mailbox.
func (b *turns) UserMessageCount() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.user.len()
}

// PostUserMessage implements actor.Mailbox.
func (b *turns) PostUserMessage(message any) { b.post(&b.user, message) }

// PostSystemMessage implements actor.Mailbox.
func (b *turns) PostSystemMessage(message any) { b.post(&b.system, message) }

func (b *turns) post(l *line, message any) {
	b.mu.Lock()
	l.push(message)
	mine := !b.taking && b.invoker != nil
	b.taking = b.taking || mine
	b.mu.Unlock()
	if !mine {
		return
	}
	for range mostTurns {
		if !b.take() {
			return
		}
	}
	go func() { // ends when nothing is left
		for b.take() {
		}
	}()
}

// take takes one turn. False: there is nothing to do, and the next to post something takes turns.
func (b *turns) take() bool {
	b.mu.Lock()
	invoker := b.invoker
	l, invoke := &b.system, invoker.InvokeSystemMessage
	if l.len() == 0 {
		l, invoke = &b.user, invoker.InvokeUserMessage
		if l.len() == 0 || b.suspended {
			b.taking = false
			b.mu.Unlock()
			return false
		}
	}
	message := l.pop()
	switch message.(type) {
	case *actor.SuspendMailbox:
		b.suspended = true
		invoke = nil
	case *actor.ResumeMailbox:
		b.suspended = false
		invoke = nil
	}
	b.mu.Unlock()
	if invoke != nil {
		safely(invoker, invoke, message)
	}
	return true
}

// safely takes a turn. One that panics is for the actor's supervisor.
func safely(invoker actor.MessageInvoker, invoke func(any), message any) {
	defer func() {
		if cause := recover(); cause != nil {
			invoker.EscalateFailure(cause, message)
		}
	}()
	invoke(message)
}

// line is a queue whose memory serves again.
type line struct {
	list []any
	next int // those before it have been taken
}

func (l *line) len() int { return len(l.list) - l.next }

func (l *line) push(message any) {
	if l.next > 0 && len(l.list) == cap(l.list) {
		l.list, l.next = slices.Delete(l.list, 0, l.next), 0
	}
	l.list = append(l.list, message)
}

func (l *line) pop() any {
	message := l.list[l.next]
	l.list[l.next] = nil
	if l.next++; l.next == len(l.list) {
		l.list, l.next = l.list[:0], 0
	}
	return message
}
