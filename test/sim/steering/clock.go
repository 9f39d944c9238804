package main

import (
	"math"
	"time"
)

// clock runs events in the order of their virtual time.
type clock struct {
	now    time.Duration
	serial uint64
	// Most events are wakeups and packets, which are in order already. Keeping them out of the heap more than halves the cost of a run.
	events  eventHeap
	wakeups fifo[event]
	links   []*link
}

// event calls run, or else expires timer.
type event struct {
	at     time.Duration
	serial uint64
	run    func()
	timer  *timer
}

func (e *event) before(other *event) bool {
	return e.at < other.at || e.at == other.at && e.serial < other.serial
}

// eventHeap is a binary heap. With container/heap, each event would cost an allocation.
type eventHeap []event

func (h *eventHeap) push(e event) {
	*h = append(*h, e)
	q, i := *h, len(*h)-1
	for ; i > 0 && e.before(&q[(i-1)/2]); i = (i - 1) / 2 {
		q[i] = q[(i-1)/2]
	}
	q[i] = e
}

func (h *eventHeap) pop() event {
	q, n, i := *h, len(*h)-1, 0
	first, last := q[0], q[n]
	for child := 1; child < n; child = 2*i + 1 {
		if child+1 < n && q[child+1].before(&q[child]) {
			child++
		}
		if last.before(&q[child]) {
			break
		}
		q[i], i = q[child], child
	}
	q[i], *h = last, q[:n]
	return first
}

func (c *clock) after(d time.Duration, run func()) { c.schedule(d, event{run: run}) }

func (c *clock) schedule(d time.Duration, e event) {
	c.serial++
	if e.at, e.serial = c.now+max(d, 0), c.serial; d == wakeup {
		c.wakeups.push(e)
	} else {
		c.events.push(e)
	}
}

func (c *clock) runFor(d time.Duration) {
	end, none := c.now+d, event{at: math.MaxInt64}
	for {
		next, woken := &none, false
		if len(c.events) > 0 {
			next = &c.events[0]
		}
		if w := c.wakeups.all(); len(w) > 0 && w[0].before(next) {
			next, woken = &w[0], true
		}
		at := min(end, next.at)
		var first *link
		for _, l := range c.links {
			if l.nextAt < at {
				first, at = l, l.nextAt
			}
		}
		switch c.now = at; {
		case first != nil:
			first.deliver()
		case at == end:
			return
		case woken:
			c.wakeups.pop().happen()
		default:
			c.events.pop().happen()
		}
	}
}

func (e event) happen() {
	if e.timer != nil {
		e.timer.expire(e.at)
	} else {
		e.run()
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
	if len(q.items) == cap(q.items) && q.head > q.len() {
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
	t.queued = max(due, t.clock.now)
	t.clock.schedule(due-t.clock.now, event{timer: t})
}

// expire handles the event that was queued for a time.
func (t *timer) expire(at time.Duration) {
	if t.queued != at {
		return
	}
	t.queued = 0
	if t.due == 0 || t.due > at {
		t.set(t.due)
		return
	}
	t.due = 0
	t.fire()
}

func seconds(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }
