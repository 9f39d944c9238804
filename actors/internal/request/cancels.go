package request

import (
	"iter"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"railyard/rma"
)

// ID names a call or future on any node: the address of its caller's node, and its id there.
type ID struct{ Caller, Name string }

// Remembered is how many of the latest cancels a node remembers at least.
const Remembered = 16 << 10

// Cancels connects the cancels of calls to the handlers that want to learn of them. A request has no entry unless it has been canceled or
// a handler follows it, so all others cost nothing.
//
// A cancel is remembered, because its request may still be in a mailbox or on its way. That lasts until the request is answered or its
// session ends. Neither may happen, so the oldest cancels are forgotten too.
//
// Invariant: recent and older hold at most Remembered entries each.
type Cancels struct {
	used atomic.Bool // some map has an entry

	mu            sync.Mutex
	followers     map[ID][]*Follower
	recent, older map[ID]struct{}
}

// Cancel is Abandon for a caller that cancels. If the request was open, it returns the copies at other nodes, each with the carrier that
// took it there or that node's address. record is called as the request ends, so that any event that comes too late follows it.
func (r *Request) Cancel(cause error, record func()) iter.Seq2[Carrier, string] {
	var legs []leg
	r.mu.Lock()
	open := !r.ended
	if open {
		r.ended = true
		r.givenUp = true
		legs = r.legs // they do not change any more
		record()
	}
	r.mu.Unlock()
	if open {
		r.finish(nil, rma.Unknown(cause))
	}
	return func(yield func(Carrier, string) bool) {
		for _, l := range legs {
			if !yield(l.carrier, l.Address) {
				return
			}
		}
	}
}

// Follower is a handler's interest in one request.
type Follower struct {
	ID ID
	// Canceled is called at most once, with a lock held, and never after Answered has returned. It must not block.
	Canceled func(cause error)
	// Removed is closed once Canceled has been called, or cannot be any more.
	Removed chan struct{}
}

// Follow adds a follower, which lasts until its request is canceled or answered, or until End. It reports whether the request was canceled
// earlier.
func (t *Cancels) Follow(f *Follower) (canceled bool) {
	t.mu.Lock()
	defer t.unlock()
	if t.followers == nil {
		t.followers = make(map[ID][]*Follower)
	}
	t.followers[f.ID] = append(t.followers[f.ID], f)
	return t.has(f.ID)
}

// End removes a follower, if it is still there. Unless cause is nil, it tells the follower that.
func (t *Cancels) End(f *Follower, cause error) {
	t.mu.Lock()
	defer t.unlock()
	list := t.followers[f.ID]
	i := slices.Index(list, f)
	if i < 0 {
		return
	}
	t.followers[f.ID] = slices.Delete(list, i, i+1)
	if len(list) == 1 {
		delete(t.followers, f.ID)
	}
	f.end(cause)
}

func (f *Follower) end(cause error) {
	if cause != nil {
		f.Canceled(cause)
	}
	close(f.Removed)
}

// Cancel records that the caller has canceled a request, and tells its followers.
func (t *Cancels) Cancel(id ID, cause error) {
	t.mu.Lock()
	defer t.unlock()
	if t.recent == nil || len(t.recent) >= Remembered {
		t.older = t.recent
		t.recent = make(map[ID]struct{})
	}
	t.recent[id] = struct{}{}
	t.endAll(id, cause)
}

// Has reports whether a request has been canceled, and not answered since.
func (t *Cancels) Has(id ID) bool {
	if !t.used.Load() {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.has(id)
}

// Answered forgets a request and its followers.
func (t *Cancels) Answered(id ID) {
	if !t.used.Load() {
		return
	}
	t.mu.Lock()
	defer t.unlock()
	delete(t.recent, id)
	delete(t.older, id)
	t.endAll(id, nil)
}

// SessionEnded forgets the cancels of a caller's node. The followers of its requests learn of that end by themselves.
func (t *Cancels) SessionEnded(caller string) {
	t.mu.Lock()
	defer t.unlock()
	from := func(id ID, _ struct{}) bool { return id.Caller == caller }
	maps.DeleteFunc(t.recent, from)
	maps.DeleteFunc(t.older, from)
}

// Len returns the number of requests that have followers, and the number of remembered cancels.
func (t *Cancels) Len() (followed, canceled int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.followers), len(t.recent) + len(t.older)
}

func (t *Cancels) has(id ID) bool {
	_, recent := t.recent[id]
	_, older := t.older[id]
	return recent || older
}

func (t *Cancels) endAll(id ID, cause error) {
	for _, f := range t.followers[id] {
		f.end(cause)
	}
	delete(t.followers, id)
}

func (t *Cancels) unlock() {
	t.used.Store(len(t.followers)+len(t.recent)+len(t.older) > 0)
	t.mu.Unlock()
}
