package tcp

import (
	"math/bits"
	"sync"
)

// notSentBounds holds a connection's TCP_NOTSENT_LOWAT.
type notSentBounds struct {
	mu sync.Mutex
	// configured is from Config.NotSent, and applied is what the socket has. A negative one is no bound.
	configured, applied int
}

// LimitNotSent lowers the connection's bound on unsent bytes, or restores it if bytes is 0. A connection without a bound keeps none.
//
// Plumbing: applications do not need it.
func (c *Conn) LimitNotSent(bytes int) {
	b := &c.notSent
	b.mu.Lock()
	defer b.mu.Unlock()
	want := b.configured
	if bytes > 0 {
		want = min(want, 1<<bits.Len(uint(bytes-1))) // rounded up, so that a rate which varies costs no system calls
	}
	if want > 0 && want != b.applied {
		b.applied = want
		// A failure leaves the former bound, which only costs latency.
		ask(c, func(fd uintptr) (struct{}, error) { return struct{}{}, setNotSent(int(fd), want) })
	}
}
