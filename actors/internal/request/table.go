package request

import (
	"maps"
	"slices"
	"sync"
)

// MinSweep is the size of a Table below which it does not search for futures that have timed out.
const MinSweep = 1024

// Table holds a node's open calls, and its futures whose requests have gone to another node, by id.
//
// Invariant: it holds at most twice as many entries as there are open requests, or MinSweep.
type Table struct {
	// Waits reports whether a future is still incomplete. Nothing tells the table of a timeout.
	Waits func(id string) bool

	mu      sync.Mutex
	open    map[string]*Request
	sweepAt int
}

// Add enters a request that has been initialized, and returns it. If the id is in use, it returns that request instead.
func (t *Table) Add(id string, r *Request) *Request {
	t.mu.Lock()
	defer t.mu.Unlock()
	if r.role == Future {
		if known := t.open[id]; known != nil {
			return known
		}
		if len(t.open) >= max(t.sweepAt, MinSweep) {
			t.sweep()
		}
	}
	if t.open == nil {
		t.open = make(map[string]*Request)
	}
	r.table, r.id, t.open[id] = t, id, r
	return r
}

// Get returns a request, or nil.
func (t *Table) Get(id string) *Request {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.open[id]
}

// Waiter returns the request's waiter.
func (r *Request) Waiter() Waiter { return r.waiter }

// Len returns the number of entries.
func (t *Table) Len() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.open)
}

// finished removes a request whose waiter has been told. A future that has yet to complete stays until the next sweep.
func (t *Table) finished(r *Request) {
	if r.role != Future || !t.Waits(r.id) {
		t.remove(r)
	}
}

func (t *Table) remove(r *Request) {
	if t != nil {
		t.mu.Lock()
		defer t.mu.Unlock()
		delete(t.open, r.id)
	}
}

// Sweep removes the futures that have timed out. They would keep ended sessions in memory.
func (t *Table) Sweep() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.sweep()
}

func (t *Table) sweep() {
	maps.DeleteFunc(t.open, func(id string, r *Request) bool { return r.role == Future && !t.Waits(id) })
	t.sweepAt = 2 * len(t.open)
}

// All returns the entries.
func (t *Table) All() []*Request {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Collect(maps.Values(t.open))
}

// matching returns the open requests that have a matching leg.
func (t *Table) matching(match func(*leg) bool) []*Request {
	return slices.DeleteFunc(t.All(), func(r *Request) bool { return !r.has(match) || r.role == Future && !t.Waits(r.id) })
}

// WaitsOn reports whether the node of a session has a copy of some request.
func (t *Table) WaitsOn(s Session) bool { return len(t.At(s)) > 0 }

// Sessions returns the sessions for which WaitsOn is true, each at least once.
func (t *Table) Sessions() (list []Session) {
	for _, r := range t.Remote() {
		r.has(func(l *leg) bool {
			if l.carrier != nil && l.carrier.Session() != nil {
				list = append(list, l.carrier.Session())
			}
			return false
		})
	}
	return list
}

// Remote returns the open requests that have a copy at another node, or on its way there.
func (t *Table) Remote() []*Request { return t.matching(func(*leg) bool { return true }) }

// SessionEnded handles the end of a session. The requests that never left in it must have been dropped before.
func (t *Table) SessionEnded(s Session, cause error, adopt Adopt) {
	for _, r := range t.matching(func(l *leg) bool { return l.on(s) || l.reporter == s }) {
		r.sessionEnded(s, cause, adopt)
	}
}

// HopLost handles a node's report that its session with the next node has ended.
func (t *Table) HopLost(by Session, lost Hop, adopt Adopt) {
	for _, r := range t.matching(func(l *leg) bool { return l.reporter == by }) {
		r.hopLost(by, lost, adopt)
	}
}

// Close abandons the requests that have been at another node, once this node has no sessions any more. Local ones go on.
func (t *Table) Close(cause error) {
	for _, r := range t.All() {
		r.mu.Lock()
		remote := r.legs != nil
		r.mu.Unlock()
		if remote {
			r.Abandon(cause)
		}
	}
}
