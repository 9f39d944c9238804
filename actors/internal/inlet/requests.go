package inlet

// Requests takes note of the remote messages that have a sender and are not processed yet. The result counts the messages that remain up
// to the last of those, and the processes that have them. Later arrivals do not count.
func (t *Table) Requests() (remaining func() (messages, processes int)) {
	return t.upTo(func(l *Inlet) int64 { return l.lastRequest })
}

// Notifications is Requests for the notifications of puts.
func (t *Table) Notifications() (remaining func() (messages, processes int)) {
	return t.upTo(func(l *Inlet) int64 { return l.lastNotification })
}

// Notified reports whether any process has ever been sent a notification.
func (t *Table) Notified() bool { return t.notified.Load() }

func (t *Table) noteNotification() {
	if !t.notified.Load() { // a store would move the cache line among all readers
		t.notified.Store(true)
	}
}

// upTo counts the messages that remain up to a position in each inlet.
func (t *Table) upTo(position func(*Inlet) int64) (remaining func() (messages, processes int)) {
	last := make(map[*Inlet]int64)
	for _, l := range t.holding() {
		l.mu.Lock()
		last[l] = position(l)
		l.mu.Unlock()
	}
	return func() (messages, processes int) {
		t.poll()
		for l, request := range last {
			if n := l.remainingUpTo(request); n > 0 {
				messages += n
			} else {
				delete(last, l)
			}
		}
		return messages, len(last)
	}
}

// remainingUpTo returns an upper bound of the unprocessed messages among the first n that were taken. It may be negative.
func (l *Inlet) remainingUpTo(n int64) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.to == nil {
		return 0
	}
	return int(n - l.processed())
}
