package nbd

import "sync"

// budget bounds what is in flight on a connection. One goroutine takes, any may give back.
type budget struct {
	maxCount, maxBytes int

	mu    sync.Mutex
	freed sync.Cond // of mu
	count int       // Owner: mu
	bytes int       // Owner: mu
	full  bool      // Owner: mu; take is waiting
}

func newBudget(count, bytes int) *budget {
	b := &budget{maxCount: count, maxBytes: bytes}
	b.freed.L = &b.mu
	return b
}

// take waits for room. It cannot wait for ever: everything in flight returns once the connection has ended.
func (b *budget) take(bytes int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for b.count == b.maxCount || b.bytes+bytes > b.maxBytes {
		b.full = true
		b.freed.Wait()
	}
	b.full = false
	b.count++
	b.bytes += bytes
}

func (b *budget) give(bytes int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.count--
	b.bytes -= bytes
	b.freed.Signal()
}

func (b *budget) inFlight() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.count
}

func (b *budget) exhausted() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.full
}
