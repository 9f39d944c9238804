package request

// watcher is a function that is called after each change of a request. Watchers form a list, which only grows at its head.
type watcher struct {
	changed func()
	next    *watcher
}

// Watch has changed called after each later change of the request, and at its end. It must not block.
func (r *Request) Watch(changed func()) {
	for {
		w := &watcher{changed, r.watchers.Load()}
		if r.watchers.CompareAndSwap(w.next, w) {
			return
		}
	}
}

// AfterEnd calls f once the request has ended, and possibly again. It must not block.
func (r *Request) AfterEnd(f func()) {
	check := func() {
		if r.Ended() {
			f()
		}
	}
	r.Watch(check)
	check()
}

// announce calls the watchers. No lock is held.
func (r *Request) announce() {
	for w := r.watchers.Load(); w != nil; w = w.next {
		w.changed()
	}
}

// At returns the open requests of which the node of a session has a copy.
func (t *Table) At(s Session) []*Request {
	return t.matching(t.Held(s), func(l *leg) bool { return l.on(s) })
}

// IsAt reports whether At would return a request.
func (t *Table) IsAt(r *Request, s Session) bool {
	return r.has(func(l *leg) bool { return l.on(s) }) && (r.role != Future || t.Waits(r.id))
}
