package outbound

import (
	"cmp"
	"container/heap"
	"container/list"
	"iter"
	"slices"
	"time"

	"railyard/endpoint/session"
)

// entry is one thing that waits for credit. Exactly one of waiter, accepted and notification is set.
type entry struct {
	target Name
	cost   uint64
	serial uint64        // its place in the order of all entries
	place  *list.Element // nil while it is not queued

	waiter       *Waiter
	notification *Notification
	accepted     *Accepted
	ticket       session.Ticket // makes flushes wait for the accepted message
}

// queue holds one target's entries, oldest first. It exists only while it has any.
type queue struct {
	entries    list.List
	index      int           // in queues.all
	progressAt time.Duration // when the target last processed something or was sent something
	createdAt  time.Duration
	caughtUpAt time.Duration // when the rails first had no backlog after that progress
	parked     uint64        // the cost of its parked entries
	// These count the entries that delay a put, that have been accepted, and that are a Terminated.
	notifications, accepted, terminated int
	// resumed is set while the first entry has waited through a pause. The next pause spares it: nearer peers could otherwise always refill
	// the actor before this one has its window.
	resumed bool
	// overflowing is set once a waiting sender was released into the budget. Later ones follow without asking the caller again.
	overflowing bool
}

func (q *queue) head() *entry { return q.entries.Front().Value.(*entry) }

// queues keeps a queue for each target that has to wait, so that one slow actor does not delay the others.
//
// Invariant: byTarget and all hold the same queues. The slice gives loops a reproducible order.
type queues struct {
	byTarget   map[string]*queue
	all        []*queue
	serial     uint64
	progressAt time.Duration // the latest progress of any target
	// parked is the cost of all parked entries, and memory what they have added to the Budget.
	parked, memory uint64
	terminated     int // the sum over all queues
}

// count adds a queued entry to the sums. A sign of -1 takes it out.
func (qs *queues) count(e *entry, sign int) {
	q, a := qs.byTarget[e.target.S], e.accepted
	if e.notification != nil {
		q.notifications += sign
	}
	if a == nil {
		return
	}
	q.accepted += sign
	if e.isTerminated() {
		q.terminated += sign
		qs.terminated += sign
	}
	if a.parked > 0 {
		q.parked += uint64(sign) * e.cost
		qs.parked += uint64(sign) * e.cost
		qs.memory += uint64(sign) * a.parked
	}
}

// push appends an entry to its target's queue, and reports whether it is the first there.
func (qs *queues) push(now time.Duration, e *entry) (first bool) {
	if len(qs.all) == 0 { // a new map, because an emptied one keeps its memory
		qs.byTarget, qs.all, qs.progressAt = make(map[string]*queue), nil, now
	}
	q := qs.byTarget[e.target.S]
	if q == nil {
		// The target may have stalled before it had a queue, so it starts with the time at which anything last moved.
		q = &queue{index: len(qs.all), progressAt: qs.progressAt, createdAt: now}
		qs.byTarget[e.target.S], qs.all = q, append(qs.all, q)
	}
	qs.serial++
	e.serial, e.place = qs.serial, q.entries.PushBack(e)
	qs.count(e, 1)
	return q.entries.Len() == 1
}

// remove takes an entry out of its queue, and reports whether it was the first there.
func (qs *queues) remove(e *entry) (first bool) {
	q := qs.byTarget[e.target.S]
	first = q.entries.Front() == e.place
	q.resumed = q.resumed && !first
	qs.count(e, -1)
	q.entries.Remove(e.place)
	e.place = nil
	if q.entries.Len() == 0 {
		end := len(qs.all) - 1
		last := qs.all[end]
		last.index, qs.all[q.index] = q.index, last
		qs.all = slices.Delete(qs.all, end, end+1)
		delete(qs.byTarget, e.target.S)
	}
	return first
}

func (qs *queues) progressed(now time.Duration, target string) {
	qs.progressAt = now
	if q := qs.byTarget[target]; q != nil {
		q.progressAt = now
	}
}

// entries returns all entries, oldest first.
func (qs *queues) entries() (all []*entry) {
	for _, q := range qs.all {
		for at := q.entries.Front(); at != nil; at = at.Next() {
			all = append(all, at.Value.(*entry))
		}
	}
	slices.SortFunc(all, func(a, b *entry) int { return cmp.Compare(a.serial, b.serial) })
	return all
}

// heads yields the first entry of each queue, oldest first. If the loop's body removes that entry, the one behind it gets a turn too.
func (qs *queues) heads() iter.Seq[*entry] {
	return func(yield func(*entry) bool) {
		pending := byAge(slices.Clone(qs.all))
		heap.Init(&pending)
		for len(pending) > 0 {
			q := heap.Pop(&pending).(*queue)
			e := q.head()
			if !yield(e) {
				return
			}
			if e.place == nil && q.entries.Len() > 0 {
				heap.Push(&pending, q)
			}
		}
	}
}

// byAge is a heap of queues, ordered by the age of their first entries.
type byAge []*queue

func (h byAge) Len() int           { return len(h) }
func (h byAge) Less(i, j int) bool { return h[i].head().serial < h[j].head().serial }
func (h byAge) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *byAge) Push(q any)        { *h = append(*h, q.(*queue)) }

func (h *byAge) Pop() any {
	q := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	return q
}
