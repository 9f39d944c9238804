package endpoint

import (
	"container/heap"
	"container/list"
	"errors"
	"time"

	"railyard/endpoint/session"
)

// outbox queues the messages and notifications that wait for credit. Each target is served in strict order, and the oldest target first.
//
// A later message to another target may pass one that does not fit, since the credit that is missing may be held by an actor that never
// returns it. Once a quarter of the window has passed, the others pause for as long as credit keeps coming back.
//
// Owner: Endpoint.mu.
type outbox struct {
	queues map[string]*queue
	serial uint64
	moved  time.Duration // the last progress of any target
	// first is the oldest entry that lacks only credit in the window itself; passed counts the bytes sent ahead of it.
	first  *entry
	passed uint64
	// refused holds accepted messages that the session did not take.
	refused []*entry
	// checks holds the notifications whose PID's address is being identified.
	checks map[string][]*notification
}

// queue is one target's entries, oldest first. It is never empty.
type queue struct {
	list.List
	moved       time.Duration // the target's last progress
	overflowing bool          // a sender has been released into the overflow budget
}

func (q *queue) head() *entry { return q.Front().Value.(*entry) }

// entry is a message whose sender waits (result), a message that has been accepted (ticket), or a notification (put).
type entry struct {
	target       *Ref
	cost, serial uint64
	message      *Outgoing
	result       chan error
	ticket       session.Ticket
	put          *notification
	place        *list.Element // nil: not queued
}

func (w *entry) accepted() bool { return w.message != nil && w.result == nil }

// pauseFor is how long later messages pause for outbox.first without any credit coming back.
const pauseFor = 250 * time.Millisecond

// Reasons why a message has to wait.
var (
	errQueued = errors.New("earlier messages wait for credit")
	errShare  = errors.New("the actor has its share of the window in flight")
	errCredit = errors.New("the peer's actors have not processed earlier messages")
)

func (o *outbox) progressed(now time.Duration, target string) {
	o.moved = now
	if q := o.queues[target]; q != nil {
		q.moved = now
	}
}

// obstacle returns why a new message has to wait, or nil. Called with the lock held.
func (e *Endpoint) obstacle(target *Ref, cost uint64) error {
	if len(e.outbox.queues) > 0 && e.outbox.queues[target.S] != nil {
		return errQueued
	}
	return e.lacks(target, cost)
}

// lacks is obstacle for the first message in its target's line.
func (e *Endpoint) lacks(target *Ref, cost uint64) error {
	window, free, behind := e.s.PeerWindow(), e.free(), e.outbox.first != nil
	if !behind && 2*free >= window+cost { // no target can have its share yet
		return nil
	}
	switch out := e.inFlight(target); {
	case out > window/dustPart && (behind || out+cost > free):
		return errShare
	case behind && e.outbox.passed > window/4:
		return errQueued
	case cost > free:
		return errCredit
	}
	return nil
}

// admitted records that a message was sent while others wait. Called with the lock held.
func (e *Endpoint) admitted(now time.Duration, target string, cost uint64) {
	o := &e.outbox
	o.progressed(now, target)
	if o.first == nil {
		return
	}
	if o.passed += cost; o.passed > e.s.PeerWindow()/4 {
		e.pause(o.first, e.free())
	}
}

// pause lets later messages pass again if no credit comes back within pauseFor.
func (e *Endpoint) pause(first *entry, free uint64) {
	time.AfterFunc(pauseFor, func() {
		e.locked(func(now time.Duration) {
			switch {
			case e.outbox.first != first || e.over() != nil:
			case e.free() > free:
				e.pause(first, e.free())
			default:
				e.outbox.passed = 0
				e.serve(now)
			}
		})
	})
}

// push queues an entry that has met an obstacle. Called with the lock held.
func (e *Endpoint) push(w *entry) {
	o := &e.outbox
	if len(o.queues) == 0 {
		o.queues, o.moved = make(map[string]*queue), e.m.now()
	}
	q := o.queues[w.target.S]
	if q == nil {
		q = &queue{moved: o.moved}
		o.queues[w.target.S] = q
		if o.first == nil && errors.Is(e.lacks(w.target, w.cost), errCredit) {
			o.first, o.passed = w, 0
		}
	}
	o.serial++
	w.serial, w.place = o.serial, q.PushBack(w)
	e.s.AwaitRoom()
}

// remove takes an entry out of its queue, and reports whether it was the head. Called with the lock held.
func (e *Endpoint) remove(w *entry) (head bool) {
	o := &e.outbox
	q := o.queues[w.target.S]
	head = q.Front() == w.place
	q.Remove(w.place)
	w.place = nil
	if w.accepted() {
		e.m.overflow.release(w.message)
	}
	if q.Len() == 0 {
		delete(o.queues, w.target.S)
	}
	if o.first == w {
		o.first = nil
	}
	return head
}

// byAge is a heap of queues, by the age of their heads.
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

// serve passes every entry that fits to the session. Called with the lock held.
func (e *Endpoint) serve(now time.Duration) {
	o := &e.outbox
	if e.over() != nil {
		return
	}
	if e.markLanded(now); len(o.queues) == 0 {
		return
	}
	ready := make(byAge, 0, len(o.queues))
	for _, q := range o.queues {
		ready = append(ready, q)
	}
	heap.Init(&ready)
	before := o.first
	o.first = nil
	for len(ready) > 0 {
		q := heap.Pop(&ready).(*queue)
		w := q.head()
		switch err := e.lacks(w.target, w.cost); {
		case err == nil:
			if e.dispatch(now, w); q.Len() > 0 {
				heap.Push(&ready, q)
			}
		case o.first == nil && errors.Is(err, errCredit):
			if o.first = w; w != before {
				o.passed = 0
			}
		}
	}
	e.s.AwaitRoom()
}

// dispatch passes the head of a queue to the session. Called with the lock held.
func (e *Endpoint) dispatch(now time.Duration, w *entry) {
	if w.put != nil {
		e.remove(w)
		w.put.charge(now)
		e.s.Resume(now, w.put.op, nil)
		return
	}
	err := e.transmit(now, w.message, w.ticket)
	e.remove(w)
	switch {
	case w.result != nil:
		w.result <- err
	case err != nil: // the session is leaving, so abandonOutbox follows
		e.outbox.refused = append(e.outbox.refused, w)
	}
}

// creditCame serves the outbox, and wakes the senders that rest.
func (e *Endpoint) creditCame() {
	e.locked(e.serve)
	e.wakeAll(&e.signals.room)
}

// abandonOutbox empties the outbox of an endpoint that has ended. Accepted messages are reported; senders that still wait try again.
func (e *Endpoint) abandonOutbox(cause error) {
	e.mu.Lock()
	all := e.outbox.refused
	for _, q := range e.outbox.queues {
		for q.Len() > 0 {
			all = append(all, q.head())
			e.remove(q.head())
		}
	}
	e.outbox.refused = nil
	e.mu.Unlock()
	for _, w := range all {
		if w.accepted() {
			e.m.giveBack(e, w.message, cause)
		} else if w.result != nil {
			w.result <- errEnded
		}
	}
}
