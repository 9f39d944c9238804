package railtest

import (
	"sync"
	"time"
)

// Limit sets the bytes per second that one host sends, and that it receives, over all its cables together. 0: no limit. Unlike
// [Wire.Slow], it makes the peers of a host compete for its NIC, and it outlasts Heal. A write of one packet passes the queues of other
// connections, as under fair queueing. A node takes the rate of sending for the speed of its NIC, as of each new connection.
func (n *Network) Limit(address string, send, receive int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	p := n.portOf(host(address))
	p.send.setRate(send)
	p.receive.setRate(receive)
}

// NICSpeed tells a node the rate at which [Network.Limit] lets a host send, as a kernel would tell the speed of a link.
func (k kind) NICSpeed(address string) uint64 {
	k.n.mu.Lock()
	defer k.n.mu.Unlock()
	return uint64(max(k.n.portOf(host(address)).send.limit(0), 0))
}

// port is where all cables of a host meet.
type port struct{ send, receive shaper }

// portOf returns a host's port. The caller holds mu.
func (n *Network) portOf(host string) *port {
	if n.ports[host] == nil {
		n.ports[host] = new(port)
	}
	return n.ports[host]
}

// shaper is one direction of a port. Its lock is taken after a cable's.
type shaper struct {
	mu   sync.Mutex
	rate int
	// busy is when the bytes accepted so far have passed, and sparse when the short writes among them have.
	busy, sparse time.Time
}

func (s *shaper) setRate(rate int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if rate != s.rate { // what was accepted at the old rate does not hold up later writes
		s.rate, s.busy, s.sparse = rate, time.Time{}, time.Time{}
	}
}

// limit returns the lower of a rate and the shaper's, where 0 is no limit.
func (s *shaper) limit(rate int) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	if rate == 0 || s.rate > 0 && s.rate < rate {
		return s.rate
	}
	return rate
}

// packet is the longest write that counts as short.
const packet = 1500

// pass accepts bytes of a write now, and returns when they have passed, but no time before earliest.
func (s *shaper) pass(bytes int, short bool, now, earliest time.Time) time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.rate == 0 {
		return earliest
	}
	takes := time.Duration(bytes) * time.Second / time.Duration(s.rate)
	s.busy = latest(s.busy, now).Add(takes)
	if !short {
		return latest(s.busy, earliest)
	}
	s.sparse = latest(s.sparse, now).Add(takes)
	return latest(s.sparse, earliest)
}

// drop frees the time of bytes that will not be sent, as a kernel discards the buffer of an aborted connection. Otherwise each
// reconnection would lengthen the queue that has made it necessary.
func (s *shaper) drop(bytes int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.rate > 0 {
		s.busy = s.busy.Add(-time.Duration(bytes) * time.Second / time.Duration(s.rate))
	}
}

func latest(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
