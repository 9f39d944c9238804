package local

import (
	"sync/atomic"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/internal/protoactor"
)

// Handout is a series of messages that stay with their owner until an actor takes them. The mailbox gets the Handout once for each, and
// the actor gets the next message in its place. So no mailbox can reorder or lose one, and the owner knows exactly how many were taken.
// It is safe for concurrent use.
type Handout struct {
	count int64
	at    func(i int) any
	done  func()

	state atomic.Int64 // twice the messages that were taken, plus 1 after Recall
	ended atomic.Bool
	life  atomic.Pointer[Life]
	// single is set by Offer for a bounded mailbox. That has the Handout once at a time, which leaves the space to other senders.
	single bool
}

// NewHandout returns a Handout of the messages at(0) to at(count-1), which are called in the taker's goroutine. done is called once:
// after the handler of the last message, or when the actor takes no more. It must not block.
func NewHandout(count int, at func(i int) any, done func()) *Handout {
	return &Handout{count: int64(count), at: at, done: done}
}

// Offer posts the Handout to an actor without blocking or running it. It reports false for a process without hooks.
func (h *Handout) Offer(process actor.Process) bool {
	l := follow(process)
	if l == nil {
		return false
	}
	h.single = protoactor.MailboxOf(process).Capacity() > 0
	l.queues.Store(!h.single)
	h.life.Store(l)
	for posts := h.count; posts > 0; posts-- {
		if l.post(h); h.single {
			break
		}
	}
	return true
}

// Remind posts the Handout again if the mailbox may have dropped it. Call it when the actor has taken nothing for a while.
func (h *Handout) Remind() {
	l := h.life.Load()
	if l == nil || l.outbox.queue.Busy() || int64(h.Taken()) == h.count {
		return
	}
	if box := protoactor.MailboxOf(l.process); box.HasDropped() || box.Unprocessed() == 0 {
		l.post(h)
	}
}

// Take returns the next message. Finish must follow its handler.
func (h *Handout) Take() (message any, ok bool) {
	for {
		state := h.state.Load()
		if state&1 != 0 || state>>1 == h.count {
			return nil, false
		}
		if h.state.CompareAndSwap(state, state+2) {
			return h.at(int(state >> 1)), true
		}
	}
}

// Finish reports whether more messages follow.
func (h *Handout) Finish() bool {
	if state := h.state.Load(); state&1 == 0 && state>>1 < h.count {
		return true
	}
	h.End()
	return false
}

// Taken returns how many messages have reached a handler.
func (h *Handout) Taken() int { return int(h.state.Load() >> 1) }

// Draws returns a number that changes when the actor takes a message from any Handout, or from a mailbox without a bound. A bounded one
// may drop the Handout again and again.
func (h *Handout) Draws() uint32 {
	if l := h.life.Load(); l != nil {
		return l.draws.Load()
	}
	return 0
}

// Recall withdraws the other messages, and returns the final value of Taken.
func (h *Handout) Recall() int { return int(h.state.Or(1) >> 1) }

// End is Recall, and calls done unless that has been called.
func (h *Handout) End() {
	if h.Recall(); !h.ended.Swap(true) {
		h.done()
	}
}

func (l *Life) post(h *Handout) { l.outbox.Post(l.System, l.Self, l.process, h) }

// draw runs the handler for a Handout's next message, unless the actor has begun to stop.
func (l *Life) draw(h *Handout) {
	if l.stopped.Load() || protoactor.Stopping(l.process) {
		h.End()
		return
	}
	message, ok := h.Take()
	if !ok {
		return
	}
	defer func() { // also after a panic
		if h.Finish() && h.single {
			l.post(h)
		}
	}()
	l.draws.Add(1)
	l.drawn = message
	l.Invoker.InvokeUserMessage(message)
	l.drawn = nil
}
