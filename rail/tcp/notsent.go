package tcp

import (
	"math/bits"
	"sync"
)

// notSentBounds holds a connection's TCP_NOTSENT_LOWAT.
type notSentBounds struct {
	mu sync.Mutex
	// configured is from Config.NotSent or SetNotSent, and applied is what the socket has. A negative one is no bound.
	configured, applied int
}

// SetNotSent replaces Config.NotSent for this connection. bytes must be positive. It returns false if the kernel has refused, or the
// connection has ended.
func (c *Conn) SetNotSent(bytes int) bool {
	c.notSent.mu.Lock()
	defer c.notSent.mu.Unlock()
	c.notSent.configured = bytes
	return c.applyNotSent(bytes)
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
		c.applyNotSent(want) // a failure leaves the former bound, which only costs latency
	}
}

func (c *Conn) applyNotSent(bytes int) bool {
	c.notSent.applied = bytes
	_, ok := ask(c, func(fd uintptr) (struct{}, error) { return struct{}{}, setNotSent(int(fd), bytes) })
	return ok
}
