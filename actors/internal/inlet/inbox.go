package inlet

import (
	"runtime"
	"sync"
	"sync/atomic"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/internal/protoactor"
)

// Inbox is a mailbox that moves messages in batches, so that a rail's reader and the actor rarely contend for its lock.
//
// Invariant: from Start on, either exactly one goroutine processes messages, or the mailbox is idle. An idle mailbox has no system
// messages, and has user messages only while the actor is suspended. Messages posted before Start wait for it.
type Inbox struct {
	invoker    actor.MessageInvoker
	dispatcher actor.Dispatcher
	task       func() // run, bound once
	// workers, if set, replaces protoactor's default dispatcher.
	workers atomic.Pointer[WorkQueue]

	concurrent atomic.Bool  // the dispatcher runs the actor in a goroutine of its own
	urgent     atomic.Bool  // there are system messages
	queried    atomic.Bool  // a sender waits to hear of any progress
	processed  atomic.Int64 // user messages, in total

	mu sync.Mutex
	// Owner: mu.
	system, user []any
	posted       int64 // user messages, in total
	remoteEnd    int64 // posted, after the last message of PostRemote
	idle         bool

	// Owner: the goroutine that runs; while the mailbox is idle, mu.
	taken     []any // the user messages that came before those in user; next is the index of the one to come next
	next      int
	before    int64 // how many user messages preceded those in taken
	tellAt    int   // the value of next at which processed is updated again
	suspended bool
}

var _ actor.Mailbox = (*Inbox)(nil)

// maxKept bounds the memory that an idle mailbox keeps, in messages of 16 bytes.
const maxKept = 4096

// RegisterHandlers implements actor.Mailbox.
func (b *Inbox) RegisterHandlers(invoker actor.MessageInvoker, dispatcher actor.Dispatcher) {
	b.invoker, b.dispatcher, b.task = invoker, dispatcher, b.run
	b.concurrent.Store(protoactor.Concurrent(dispatcher))
}

// Start implements actor.Mailbox. It schedules the processing of the queued messages.
func (b *Inbox) Start() {
	if q := b.workers.Load(); q != nil {
		q.Go(b.task)
	} else {
		b.dispatcher.Schedule(b.task)
	}
}

// UserMessageCount implements actor.Mailbox. It counts the message in hand, and up to a sixteenth of those taken out with it that have been
// processed.
func (b *Inbox) UserMessageCount() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return int(b.posted - b.processed.Load())
}

// PostSystemMessage implements actor.Mailbox.
func (b *Inbox) PostSystemMessage(message any) {
	b.mu.Lock()
	b.system = append(b.system, message)
	b.urgent.Store(true)
	start := b.idle
	b.idle = false
	b.mu.Unlock()
	if start {
		b.Start()
	}
}

// RunsConcurrently reports whether the dispatcher runs the actor in a goroutine of its own, so that posting never blocks.
func (b *Inbox) RunsConcurrently() bool { return b.concurrent.Load() }

// Invoker returns the field that holds the actor, so that package protoactor can attach hooks.
func (b *Inbox) Invoker() *actor.MessageInvoker { return &b.invoker }

// Idle reports whether no goroutine is processing messages.
func (b *Inbox) Idle() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.idle
}

// PostUserMessage implements actor.Mailbox.
func (b *Inbox) PostUserMessage(message any) {
	if b.post([]any{message}, false) {
		b.Start()
	}
}

// PostRemote queues a peer's messages. It reports whether the mailbox was idle, in which case the caller must call Start.
func (b *Inbox) PostRemote(messages []any) (start bool) { return b.post(messages, true) }

// remoteLeft returns an upper bound of the unprocessed messages up to the last of those.
func (b *Inbox) remoteLeft() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return int(b.remoteEnd - b.processed.Load())
}

func (b *Inbox) post(messages []any, remote bool) (start bool) {
	from := 0
	for i, m := range messages {
		if e, ok := m.(*actor.MessageEnvelope); ok {
			m = e.Message
		}
		if batch, ok := m.(actor.MessageBatch); ok { // as in protoactor's mailboxes, a batch follows its contents
			start = b.queue(messages[from:i], remote) || start
			start = b.post(batch.GetMessages(), remote) || start
			from = i
		}
	}
	return b.queue(messages[from:], remote) || start
}

func (b *Inbox) queue(messages []any, remote bool) (start bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.user = append(b.user, messages...)
	b.posted += int64(len(messages))
	if remote {
		b.remoteEnd = b.posted
	}
	start = b.idle && !b.suspended
	b.idle = b.idle && !start
	return start
}

// run processes messages until there are none.
func (b *Inbox) run() {
	for !b.work() {
	}
}

// work processes messages until the actor panics or the mailbox is idle. In the second case another goroutine may already own it.
func (b *Inbox) work() (idle bool) {
	var message any
	defer func() {
		if reason := recover(); reason != nil {
			b.invoker.EscalateFailure(reason, message)
		}
	}()
	throughput := b.dispatcher.Throughput()
	for i := 0; ; i++ {
		if i > throughput {
			i = 0
			runtime.Gosched()
		}
		switch {
		case b.urgent.Load():
			message = b.nextSystem()
			b.obey(message)
		case b.suspended || b.next == len(b.taken):
			if !b.refill() {
				return true
			}
		default:
			message = b.taken[b.next]
			b.taken[b.next] = nil
			if b.next == len(b.taken)-1 && b.next > 0 { // a handler that calls Shutdown is likely to be the last
				b.tell()
			}
			b.next++
			b.invoker.InvokeUserMessage(message)
			if b.next >= b.tellAt || b.queried.Load() {
				b.tell()
			}
		}
	}
}

// nextSystem removes the oldest system message, which must exist.
func (b *Inbox) nextSystem() any {
	b.mu.Lock()
	defer b.mu.Unlock()
	message := b.system[0]
	b.system[0] = nil
	b.system = b.system[1:]
	if len(b.system) == 0 {
		b.system = nil
		b.urgent.Store(false)
	}
	return message
}

func (b *Inbox) obey(message any) {
	switch message.(type) {
	case *actor.SuspendMailbox:
		b.suspended = true
	case *actor.ResumeMailbox:
		b.suspended = false
	default:
		b.invoker.InvokeSystemMessage(message)
	}
}

// maxUntold bounds the processed messages that are not counted yet. A slow actor with a long backlog would otherwise look stuck.
const maxUntold = 7

// tell publishes the count of processed messages. An atomic store for each message would cost too much.
func (b *Inbox) tell() {
	b.processed.Store(b.before + int64(b.next))
	b.tellAt = b.next + min(len(b.taken)/16, maxUntold) + 1
}

// refill takes the next batch of user messages. It returns false if there is nothing to do, and has then marked the mailbox idle.
func (b *Inbox) refill() bool {
	b.tell()
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case len(b.system) > 0:
		return true
	case b.suspended:
		b.idle = true
		return false
	case len(b.user) == 0:
		if cap(b.taken) > maxKept {
			b.before, b.taken, b.next = b.before+int64(b.next), nil, 0
		}
		if cap(b.user) > maxKept {
			b.user = nil
		}
		b.idle = true
		return false
	}
	b.before += int64(len(b.taken))
	b.taken, b.user, b.next = b.user, b.taken[:0], 0
	b.tellAt = min(len(b.taken)/16, maxUntold) + 1
	return true
}
