package main

import (
	"container/heap"
	"time"
)

// clock runs events in the order of their virtual time.
type clock struct {
	now    time.Duration
	events eventQueue
	serial uint64
	// links keep their packets themselves, already in order. That halves the cost of a run.
	links []*link
}

type event struct {
	at     time.Duration
	serial uint64
	run    func()
}

type eventQueue []*event

func (q eventQueue) Len() int      { return len(q) }
func (q eventQueue) Swap(i, j int) { q[i], q[j] = q[j], q[i] }
func (q *eventQueue) Push(e any)   { *q = append(*q, e.(*event)) }

func (q eventQueue) Less(i, j int) bool {
	return q[i].at < q[j].at || q[i].at == q[j].at && q[i].serial < q[j].serial
}

func (q *eventQueue) Pop() any {
	last := (*q)[len(*q)-1]
	*q = (*q)[:len(*q)-1]
	return last
}

func (c *clock) after(d time.Duration, run func()) {
	c.serial++
	heap.Push(&c.events, &event{c.now + max(d, 0), c.serial, run})
}

func (c *clock) runFor(d time.Duration) {
	end := c.now + d
	for {
		at := end
		if len(c.events) > 0 {
			at = min(at, c.events[0].at)
		}
		var first *link
		for _, l := range c.links {
			if wire := l.wire.all(); len(wire) > 0 && wire[0].at < at {
				first, at = l, wire[0].at
			}
		}
		switch c.now = at; {
		case first != nil:
			p := first.wire.pop()
			p.to.handle(&p)
		case at < end:
			heap.Pop(&c.events).(*event).run()
		default:
			return
		}
	}
}

// fifo is a queue that reuses its memory.
type fifo[T any] struct {
	items []T
	head  int
}

func (q *fifo[T]) all() []T { return q.items[q.head:] }

func (q *fifo[T]) len() int { return len(q.items) - q.head }

func (q *fifo[T]) push(item T) {
	if q.head > q.len() {
		q.items, q.head = q.items[:copy(q.items, q.all())], 0
	}
	q.items = append(q.items, item)
}

func (q *fifo[T]) pop() T {
	q.head++
	return q.items[q.head-1]
}

// timer is a deadline that is cheap to postpone.
type timer struct {
	clock       *clock
	fire        func()
	due, queued time.Duration // 0: none
}

// set moves the deadline. 0 stops the timer.
func (t *timer) set(due time.Duration) {
	t.due = due
	if due == 0 || t.queued != 0 && t.queued <= due {
		return
	}
	t.queued = due
	t.clock.after(due-t.clock.now, func() {
		if t.queued != due {
			return
		}
		t.queued = 0
		if t.due == 0 || t.due > t.clock.now {
			t.set(t.due)
			return
		}
		t.due = 0
		t.fire()
	})
}

func seconds(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }
