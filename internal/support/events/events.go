// Package events is the event loop of the simulators. It orders events by their virtual time, and those of one instant by when they were
// scheduled, so that a seed determines a run.
package events

import (
	"iter"
	"math"
	"time"
)

// Queue holds the events that have yet to happen. The zero value is empty.
type Queue[E any] struct {
	serial uint64
	heap   []entry[E] // a binary heap. With container/heap, each event would cost an allocation.
	line   FIFO[entry[E]]
}

type entry[E any] struct {
	at     time.Duration
	serial uint64
	event  E
}

func (e *entry[E]) before(other *entry[E]) bool {
	return e.at < other.at || e.at == other.at && e.serial < other.serial
}

// Push schedules an event.
func (q *Queue[E]) Push(at time.Duration, event E) {
	q.serial++
	e := entry[E]{at, q.serial, event}
	q.heap = append(q.heap, e)
	i := len(q.heap) - 1
	for ; i > 0 && e.before(&q.heap[(i-1)/2]); i = (i - 1) / 2 {
		q.heap[i] = q.heap[(i-1)/2]
	}
	q.heap[i] = e
}

// Append is Push for an event that is no earlier than all that have been appended, as when they all have one delay. It costs half as much.
func (q *Queue[E]) Append(at time.Duration, event E) {
	q.serial++
	q.line.Push(entry[E]{at, q.serial, event})
}

// lineIsFirst reports whether the next event is one that has been appended.
func (q *Queue[E]) lineIsFirst() bool {
	return q.line.Len() > 0 && (len(q.heap) == 0 || q.line.All()[0].before(&q.heap[0]))
}

// Next returns the time of the next event, or the largest duration if there is none.
func (q *Queue[E]) Next() time.Duration {
	switch {
	case q.lineIsFirst():
		return q.line.All()[0].at
	case len(q.heap) > 0:
		return q.heap[0].at
	}
	return math.MaxInt64
}

// Pop removes the next event, which must exist.
func (q *Queue[E]) Pop() E {
	if q.lineIsFirst() {
		return q.line.Pop().event
	}
	n := len(q.heap) - 1
	first, last := q.heap[0], q.heap[n]
	q.heap[n] = entry[E]{}
	q.heap = q.heap[:n]
	if n > 0 {
		q.sink(0, last)
	}
	return first.event
}

// sink puts e at index i of the heap, or as far below as it belongs.
func (q *Queue[E]) sink(i int, e entry[E]) {
	for child := 2*i + 1; child < len(q.heap); child = 2*i + 1 {
		if child+1 < len(q.heap) && q.heap[child+1].before(&q.heap[child]) {
			child++
		}
		if e.before(&q.heap[child]) {
			break
		}
		q.heap[i], i = q.heap[child], child
	}
	q.heap[i] = e
}

// Until removes and yields the events up to the time end, with their times. That includes those which are scheduled meanwhile.
func (q *Queue[E]) Until(end time.Duration) iter.Seq2[time.Duration, E] {
	return func(yield func(time.Duration, E) bool) {
		for at := q.Next(); at <= end && yield(at, q.Pop()); at = q.Next() {
		}
	}
}

// Reschedule gives each pushed event the time that when returns.
func (q *Queue[E]) Reschedule(when func(at time.Duration, event E) time.Duration) {
	for i := range q.heap {
		q.heap[i].at = when(q.heap[i].at, q.heap[i].event)
	}
	for i := len(q.heap)/2 - 1; i >= 0; i-- {
		q.sink(i, q.heap[i])
	}
}

// FIFO is a queue that reuses its memory. The zero value is empty.
type FIFO[T any] struct {
	items []T
	head  int
}

// All returns the items, the oldest first. They are valid until the next Push.
func (q *FIFO[T]) All() []T { return q.items[q.head:] }

// Len returns the number of items.
func (q *FIFO[T]) Len() int { return len(q.items) - q.head }

// Push adds an item.
func (q *FIFO[T]) Push(item T) {
	if len(q.items) == cap(q.items) && q.head > q.Len() {
		q.items, q.head = q.items[:copy(q.items, q.All())], 0
	}
	q.items = append(q.items, item)
}

// Pop removes the oldest item, which must exist.
func (q *FIFO[T]) Pop() T {
	q.head++
	return q.items[q.head-1]
}
