package local

import (
	"context"
	"fmt"
	"runtime"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/internal/protoactor"
	"railyard/rma"
)

// A full mailbox has no signal for free space, and posting to it would spin. It is checked at intervals that double from firstPause, up to
// callerPause while a caller waits and up to queuePause otherwise.
const (
	firstPause  = 20 * time.Microsecond
	callerPause = time.Millisecond
	queuePause  = 10 * time.Millisecond
)

// Pause returns how long a queue waits for a mailbox that it has found full that many times before.
func Pause(times int) time.Duration { return min(firstPause<<min(times, 16), queuePause) }

// Send sends a message from the root context to a PID of this system, under the rules of PostWithin.
func Send(ctx context.Context, wait bool, system *actor.ActorSystem, to *actor.PID, message any) error {
	process, _ := system.ProcessRegistry.GetLocal(to.Id)
	return PostWithin(ctx, wait, to.Id, process, func() {
		defer Hand(system, to.Id, process, message).Done()
		system.Root.Send(to, message)
	})
}

// PostWithin calls post once the process's mailbox has space. If ctx ends first, or the mailbox is full and wait is not set, it returns an
// error that wraps rma.ErrWindowFull.
func PostWithin(ctx context.Context, wait bool, id string, process actor.Process, post func()) error {
	var box protoactor.Mailbox
	p, isActor := process.(*actor.ActorProcess)
	if isActor {
		box = protoactor.MailboxOf(p)
	}
	if box.Capacity() == 0 || box.Dropping {
		post()
		return nil
	}
	for times := 0; !tryPost(p, box, post); times++ {
		if !wait {
			if box.Full() {
				return fmt.Errorf("the mailbox of %s is full: %w", id, rma.ErrWindowFull)
			}
			runtime.Gosched() // another sender is in the middle of posting
			continue
		}
		select {
		case <-time.After(min(Pause(times), callerPause)):
		case <-ctx.Done():
			return fmt.Errorf("the mailbox of %s is full: %w: %w", id, rma.ErrWindowFull, ctx.Err())
		}
	}
	return nil
}

// tryPost calls post if a bounded mailbox has space, and reports whether it did. Only one goroutine at a time does so: two that both saw
// the last free slot would leave one spinning in protoactor.
func tryPost(p *actor.ActorProcess, box protoactor.Mailbox, post func()) bool {
	if l := follow(p); l != nil && box.Detached { // otherwise post may run the actor, which may send to itself
		if l.posting.Swap(true) {
			return false
		}
		defer l.posting.Store(false)
	}
	if box.Full() && !protoactor.Stopping(p) {
		return false
	}
	post()
	return true
}

// Outbox posts messages to one process in order, and never blocks its caller. The zero value is ready for use.
type Outbox struct {
	mu sync.Mutex
	// Owner of the rest: mu.
	queue   []any // at most one for each operation that the application has started
	running bool
}

// Post posts a message, or queues it if the process could block. If that is an actor that stops first, the message is a dead letter.
func (o *Outbox) Post(system *actor.ActorSystem, pid *actor.PID, p actor.Process, message any) {
	prompt := protoactor.Prompt(p)
	o.mu.Lock()
	if prompt && !o.running {
		o.mu.Unlock()
		p.SendUserMessage(pid, message)
		return
	}
	defer o.mu.Unlock()
	if o.queue = append(o.queue, message); !o.running {
		o.running = true
		go o.run(system, pid, p)
	}
}

func (o *Outbox) run(system *actor.ActorSystem, pid *actor.PID, p actor.Process) {
	for {
		o.mu.Lock()
		if o.running = len(o.queue) > 0; !o.running {
			o.queue = nil
			o.mu.Unlock()
			return
		}
		message := o.queue[0]
		o.queue[0], o.queue = nil, o.queue[1:]
		o.mu.Unlock()
		postWaiting(system, pid, p, message)
	}
}

func postWaiting(system *actor.ActorSystem, pid *actor.PID, p actor.Process, message any) {
	defer contain(system, pid)
	if a, ok := p.(*actor.ActorProcess); ok {
		for box, times := protoactor.MailboxOf(a), 0; box.Full() && !Gone(system, pid.Id, a); times++ {
			time.Sleep(Pause(times))
		}
		if Gone(system, pid.Id, a) {
			p = system.DeadLetter
		}
	}
	p.SendUserMessage(pid, message)
}

// contain is deferred. It recovers a panic in a custom mailbox, which costs one message.
func contain(system *actor.ActorSystem, pid *actor.PID) {
	if value := recover(); value != nil {
		system.Logger().Error("panic in a mailbox while posting a message", "actor", pid.Id, "panic", value)
	}
}
