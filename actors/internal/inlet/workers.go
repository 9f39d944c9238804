package inlet

import (
	"runtime"
	"sync"
	"sync/atomic"
)

// This file runs mailboxes on goroutines that stay alive. Protoactor starts a new goroutine whenever an idle actor gets a message, and
// growing its stack costs more than most handlers do.

const (
	// procsPerQueue is how many processors share one queue, and so its lock.
	procsPerQueue = 4
	// maxIdle bounds the idle goroutines of a queue. The number of busy ones has no bound.
	maxIdle = 64
	// maxKeptTasks bounds the capacity that an empty queue keeps.
	maxKeptTasks = 4096
)

// Workers is a node's queues.
type Workers struct {
	queues []*WorkQueue
	turn   atomic.Uint32
}

// NewWorkers returns a pool that has no goroutines yet.
func NewWorkers() *Workers {
	p := new(Workers)
	for range (runtime.GOMAXPROCS(0) + procsPerQueue - 1) / procsPerQueue {
		p.queues = append(p.queues, new(WorkQueue))
	}
	return p
}

// Queue returns the queue for one more mailbox.
func (p *Workers) Queue() *WorkQueue { return p.queues[p.turn.Add(1)%uint32(len(p.queues))] }

// Close ends the idle goroutines, and the others when they run out of work. Tasks still run afterwards, because actors outlive their node.
func (p *Workers) Close() {
	for _, q := range p.queues {
		q.mu.Lock()
		idle := q.idle
		q.idle, q.closed = nil, true
		q.mu.Unlock()
		for _, wake := range idle {
			close(wake)
		}
	}
}

// WorkQueue starts tasks in order, and runs them concurrently.
//
// Invariant: while tasks wait, one goroutine that runs none has been woken to take the next. So a task that blocks, or computes for
// long, holds up no other. While tasks are short, one goroutine runs many of them before that spare one is scheduled.
//
// A goroutine that a task leaves locked to its thread runs no other task.
type WorkQueue struct {
	mu     sync.Mutex
	tasks  []func() // from next on
	next   int
	spare  bool
	idle   []chan struct{} // the last has the warmest stack
	closed bool
}

// Go runs the task in another goroutine. It never blocks.
func (q *WorkQueue) Go(task func()) {
	if !reusable {
		go task()
		return
	}
	q.mu.Lock()
	q.tasks = append(q.tasks, task)
	q.unlock()
}

// unlock restores the invariant, and releases the lock.
func (q *WorkQueue) unlock() {
	if q.spare || q.next == len(q.tasks) {
		q.mu.Unlock()
		return
	}
	q.spare = true
	last := len(q.idle) - 1
	if last < 0 {
		q.mu.Unlock()
		go q.work()
		return
	}
	wake := q.idle[last]
	q.idle = q.idle[:last]
	q.mu.Unlock()
	wake <- struct{}{}
}

// work is one goroutine. It is the spare one when it starts, and whenever it is woken.
func (q *WorkQueue) work() {
	wake := make(chan struct{}, 1)
	for open := true; open; _, open = <-wake {
		q.mu.Lock()
		q.spare = false
		for q.next < len(q.tasks) {
			task := q.take()
			q.unlock()
			task()
			if lockedToThread() { // the task may have changed the thread, as setns does, and Go discards it with the goroutine
				return
			}
			q.mu.Lock()
		}
		if q.closed || len(q.idle) == maxIdle {
			q.mu.Unlock()
			return
		}
		q.idle = append(q.idle, wake)
		q.mu.Unlock()
	}
}

// take removes the oldest task. Called with the lock held.
func (q *WorkQueue) take() func() {
	task := q.tasks[q.next]
	q.tasks[q.next] = nil
	switch q.next++; {
	case q.next == len(q.tasks) && cap(q.tasks) > maxKeptTasks:
		q.tasks, q.next = nil, 0
	case q.next == len(q.tasks):
		q.tasks, q.next = q.tasks[:0], 0
	case q.next >= maxKeptTasks && 2*q.next >= len(q.tasks): // a queue that is never empty must not grow forever
		q.tasks, q.next = append([]func(){}, q.tasks[q.next:]...), 0
	}
	return task
}
