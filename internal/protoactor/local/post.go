package local

import (
	"context"
	"runtime"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/internal/base/cause"
	"railyard/internal/protoactor"
	"railyard/internal/protoactor/callback"
)

// A full mailbox has no signal for free space, and posting to it would spin. It is checked at intervals that double from firstPause, up to
// callerPause while a caller waits and up to queuePause otherwise.
const (
	firstPause  = 20 * time.Microsecond
	callerPause = time.Millisecond
	queuePause  = 10 * time.Millisecond
)

// pause returns that interval, without its limit, for a mailbox that was found full that many times before.
func pause(times int) time.Duration { return firstPause << min(times, 16) }

// Send sends a message from the root context to a PID of this system, under the rules of PostWithin.
func Send(ctx context.Context, wait bool, system *actor.ActorSystem, to *actor.PID, message any) error {
	return SendTo(ctx, wait, system, to, protoactor.Resolve(system, to), message)
}

// SendTo is Send for a PID that has been resolved.
func SendTo(ctx context.Context, wait bool, system *actor.ActorSystem, to *actor.PID, process actor.Process, message any) error {
	root := system.Root
	return PostWithin(ctx, wait, process, func() { deliver(root, protoactor.RootMiddleware(root), to, process, message) })
}

var errFull = cause.New("the actor's mailbox is full", cause.ErrWindowFull)

// PostWithin calls post once the process has been spawned, and its mailbox has space. If ctx ends first, or it would have to wait and wait
// is not set, it returns an error that wraps rma.ErrWindowFull.
func PostWithin(ctx context.Context, wait bool, process actor.Process, post func()) error {
	box := protoactor.MailboxOf(process)
	if (box.Capacity() == 0 || box.Dropping) && !box.Spawning() {
		post()
		return nil
	}
	for times := 0; !tryPost(process, box, post); times++ {
		if !wait {
			if box.Full() {
				return errFull
			}
			runtime.Gosched() // another sender is in the middle of posting
			continue
		}
		select {
		case <-time.After(min(pause(times), callerPause)):
		case <-ctx.Done():
			return cause.Ended(ctx.Err(), errFull)
		}
	}
	return nil
}

// tryPost calls post if a bounded mailbox has space, and reports whether it did. Only one goroutine at a time does so: two that both saw
// the last free slot would leave one spinning in protoactor.
func tryPost(p actor.Process, box protoactor.Mailbox, post func()) bool {
	if l := follow(p); l != nil && box.Detached { // otherwise post may run the actor, which may send to itself
		if l.posting.Swap(true) {
			return false
		}
		defer l.posting.Store(false)
	}
	if a, ok := p.(*actor.ActorProcess); box.Spawning() || ok && box.Full() && !protoactor.Stopping(a) {
		return false
	}
	post()
	return true
}

// AwaitSpawn blocks while a process is being spawned, unless the system stops.
func AwaitSpawn(system *actor.ActorSystem, box protoactor.Mailbox) {
	for times := 0; box.Spawning() && !system.IsStopped(); times++ {
		time.Sleep(min(pause(times), queuePause))
	}
}

// Outbox posts messages to one process in order, and never blocks its caller. The zero value is ready for use.
type Outbox struct {
	queue Queue[any] // at most one message for each operation that the application has started
}

// Post posts a message, or queues it if the process could block. If that is an actor that stops first, the message is a dead letter.
func (o *Outbox) Post(system *actor.ActorSystem, pid *actor.PID, p actor.Process, message any) {
	if protoactor.Prompt(p) && !o.queue.Busy() {
		p.SendUserMessage(pid, message)
		return
	}
	o.queue.Add(&outboxSink{system, pid, p}, message, AsUser)
}

type outboxSink struct {
	system  *actor.ActorSystem
	pid     *actor.PID
	process actor.Process
}

// Full implements Sink.
func (s *outboxSink) Full() (full bool, limit int) {
	a, ok := s.process.(*actor.ActorProcess)
	return ok && protoactor.MailboxOf(a).Full() && !Gone(s.system, s.pid.Id, a), 0
}

// Take implements Sink.
func (s *outboxSink) Take(message any, _ Disposition) {
	defer contain(s.system, s.pid)
	p := s.process
	if a, ok := p.(*actor.ActorProcess); ok && Gone(s.system, s.pid.Id, a) {
		switch m := message.(type) {
		case WakeUp:
			return
		case *Handout:
			m.End()
			return
		}
		p = s.system.DeadLetter
	}
	p.SendUserMessage(s.pid, message)
}

// contain is deferred. It recovers a panic in a custom mailbox, which costs one message.
func contain(system *actor.ActorSystem, pid *actor.PID) {
	if value := recover(); value != nil {
		_ = callback.Report(system, "mailbox of "+pid.Id, value)
	}
}
