package share

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

// pacedLine returns a slow link on which the background yields to a reader.
func pacedLine() *nic {
	n := newNIC(500e3, 1)
	n.chunk = 4 << 10
	for n.foreground = n.reader(0.9); n.phase != pacing; {
		n.run(tick)
	}
	return n
}

// pausesWithin reports whether a connection beside the link is paused while it moves so many bytes per second for some time.
func (n *nic) pausesWithin(d time.Duration, rate float64, t *Ticket) bool {
	const chunk = 16 << 10
	step := seconds(chunk / rate)
	for end := n.now + d; n.now < end; {
		n.run(step)
		if n.AddBackground(n.now, chunk, t) > 0 {
			return true
		}
	}
	return false
}

func TestAFarFasterConnectionDoesNotYieldForASlowLine(t *testing.T) {
	n, neighbor := pacedLine(), new(Ticket)
	assert.False(t, n.pausesWithin(time.Second, 50e6, neighbor), "at first")
	reader, _ := n.run(2 * time.Second)
	assert.False(t, n.pausesWithin(time.Second, 50e6, neighbor), "after a rest")
	assert.Greater(t, reader/0.9, 0.7, "the line's own background goes on yielding")
	assert.True(t, n.pausesWithin(2*time.Second, 400e3, neighbor), "once it is as slow")
}

func TestANewConnectionOnTheSameLineYieldsSoon(t *testing.T) {
	assert.True(t, pacedLine().pausesWithin(2*sampleTime, 400e3, new(Ticket)))
}

// A lost packet holds up all that is in flight for a round trip.
func TestALumpAfterAGapIsNoSpeed(t *testing.T) {
	const rate, chunk = 12.8e6, 64e3
	for gapAt := time.Second; gapAt < time.Second+sampleTime; gapAt += 5 * ms {
		var s speed
		for now := 5 * ms; now < 2*time.Second; now += 5 * ms {
			if now >= gapAt && now < gapAt+150*ms {
				s.add(gapAt+150*ms, chunk)
			} else {
				s.add(now, chunk)
			}
			assert.False(t, s.exceeds(rate), "at %v", now)
		}
	}
}

func TestConnectionsOfOneAddressShareANIC(t *testing.T) {
	var h Host
	assert.Same(t, h.NIC("10.0.0.1"), h.NIC("10.0.0.1"))
	assert.NotSame(t, h.NIC("10.0.0.1"), h.NIC("10.0.1.1"))
}
