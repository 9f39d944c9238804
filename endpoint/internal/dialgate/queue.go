package dialgate

import (
	"container/list"
	"slices"
	"time"
)

// waiter is one request. Owner of its fields: Gate.mu.
type waiter struct {
	Request
	admitted chan struct{} // closed when it may start
}

// line holds the waiters of one peer in one class, oldest first. It is never empty.
type line struct {
	peer    string
	heard   time.Time
	waiters []*waiter
}

// queue holds the waiters of one class. Peers take turns, so one with many paths does not delay the others.
type queue struct {
	// byRecency keeps the peers in the order of Request.Heard, latest first, instead of rotating them.
	byRecency bool
	order     list.List // of *line
	byPeer    map[string]*list.Element
}

func (q *queue) empty() bool { return q.order.Len() == 0 }

func (q *queue) push(w *waiter) {
	at := q.byPeer[w.Peer]
	if at == nil {
		if q.byPeer == nil {
			q.byPeer = make(map[string]*list.Element)
		}
		at = q.order.PushBack(&line{peer: w.Peer})
		q.byPeer[w.Peer] = at
	}
	l := at.Value.(*line)
	l.waiters = append(l.waiters, w)
	if !q.byRecency || !w.Heard.After(l.heard) {
		return
	}
	l.heard = w.Heard
	for other := q.order.Front(); other != at; other = other.Next() {
		if !other.Value.(*line).heard.After(l.heard) {
			q.order.MoveBefore(at, other)
			return
		}
	}
}

// pop removes the next waiter. The queue must not be empty.
func (q *queue) pop() *waiter {
	at := q.order.Front()
	w := at.Value.(*line).waiters[0]
	if !q.byRecency {
		q.order.MoveToBack(at)
	}
	q.remove(w)
	return w
}

// waiting returns a copy of a peer's waiters.
func (q *queue) waiting(peer string) []*waiter {
	if at := q.byPeer[peer]; at != nil {
		return slices.Clone(at.Value.(*line).waiters)
	}
	return nil
}

// remove takes a waiter out, and reports whether it was still there.
func (q *queue) remove(w *waiter) bool {
	at := q.byPeer[w.Peer]
	if at == nil {
		return false
	}
	l := at.Value.(*line)
	i := slices.Index(l.waiters, w)
	if i < 0 {
		return false
	}
	if l.waiters = slices.Delete(l.waiters, i, i+1); len(l.waiters) == 0 {
		q.order.Remove(at)
		delete(q.byPeer, l.peer)
	}
	return true
}
