package local

import (
	"runtime"
	"sync"
	"time"
)

// Queue holds the messages for a process that can block whoever posts to it. Like a mailbox, it runs a goroutine while it is not empty.
// Messages leave in order of arrival, except that system messages pass those that wait for a full mailbox. The zero value is ready for use.
type Queue[Message any] struct {
	mu sync.Mutex
	// Owner of the rest: mu.
	user, system []queued[Message]
	serial       uint64
	running      bool
}

type queued[Message any] struct {
	message Message
	serial  uint64
}

// Sink is the process behind a Queue. Its methods run in the queue's goroutine, and may block.
type Sink[Message any] interface {
	// Full reports whether a user message has to wait. Unless limit is 0, the oldest are dropped while more than that many do.
	Full() (full bool, limit int)
	Take(m Message, as Disposition)
}

// Disposition says what a Sink does with a message.
type Disposition uint8

// The dispositions.
const (
	AsUser Disposition = iota
	AsSystem
	Dropped
	// These two come with no message.
	waiting
	empty
)

// Add queues a user or system message. The sinks of all calls must stand for the same process.
func (q *Queue[Message]) Add(to Sink[Message], m Message, as Disposition) {
	q.mu.Lock()
	defer q.mu.Unlock()
	list := &q.user
	if as == AsSystem {
		list = &q.system
	}
	q.serial++
	if *list = append(*list, queued[Message]{m, q.serial}); !q.running {
		q.running = true
		go q.run(to)
	}
}

// Busy reports whether some message has yet to reach the process.
func (q *Queue[Message]) Busy() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.running
}

// spins is how often a queue that finds the mailbox full yields, before it sleeps or drops.
const spins = 16

func (q *Queue[Message]) run(to Sink[Message]) {
	for waits := 0; ; {
		full, limit := to.Full()
		if waits < spins {
			limit = 0
		}
		switch m, as := q.next(full, limit); as {
		case empty:
			return
		case waiting:
			if waits++; waits <= spins {
				runtime.Gosched()
			} else {
				time.Sleep(min(pause(waits-spins), queuePause))
			}
		case AsUser:
			waits = 0
			fallthrough
		default:
			to.Take(m, as)
		}
	}
}

func (q *Queue[Message]) next(full bool, limit int) (m Message, as Disposition) {
	q.mu.Lock()
	defer q.mu.Unlock()
	list := &q.user
	switch {
	case len(q.system) > 0 && (len(q.user) == 0 || full || q.system[0].serial < q.user[0].serial):
		list, as = &q.system, AsSystem
	case len(q.user) == 0:
		q.user, q.system, q.running = nil, nil, false
		return m, empty
	case !full:
		as = AsUser
	case limit > 0 && len(q.user) > limit:
		as = Dropped
	default:
		return m, waiting
	}
	m = (*list)[0].message
	(*list)[0], *list = queued[Message]{}, (*list)[1:]
	return m, as
}
