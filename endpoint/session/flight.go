package session

import (
	"math"
	"time"

	"railyard/internal/feature"
)

// This file decides how much bulk data a lane has in flight: large operations, and floods of messages. Everything else on the lane waits
// behind that, and it inflates the round trip from which the failure timeout is derived.

const (
	// queueSlack is the queue that a lane keeps beside small traffic. It covers the time that the writer needs to react to an Ack.
	queueSlack = 500 * time.Microsecond
	// maxSideQueue is the longest queue that a lane other than the lead competes in. Behind a longer one, every open operation would wait
	// for a chunk there while the lead is idle.
	maxSideQueue = 50 * time.Millisecond
	// minFlight is the least that a lane may have in flight: enough packets for TCP to repair a loss without a timeout.
	minFlight = 16 << 10
	pageSize  = 4 << 10

	// A fast lane would drain Config.LaneBulk before its writer runs again, so it may have bulkTime of its rate in flight, up to bulkFactor
	// times LaneBulk. Twice what its path holds comes on top.
	bulkTime   = 4 * time.Millisecond
	bulkFactor = 8
)

// flight returns the bytes of bulk data that the lane should have in flight. If short is set, that is just enough to fill the path, plus
// extra. Otherwise it is a longer window, which costs less CPU and outlasts a pause of either host.
func (l *Lane) flight(short bool, extra float64) float64 {
	cfg, g := &l.s.cfg, l.current
	n := g.gauge.needed()
	if n > 0 && g.gauge.opposed() {
		matching := min(g.gauge.matching(), max(n, l.window())) // the link may be asymmetric
		if n, extra = matching, max(n+extra-matching, 0); g.gauge.took <= deliveryMemory {
			extra = 0 // in such short rounds it is the peer's data that bunches Acks, and not a busy host
		}
	}
	switch n = min(n, l.sideLimit()); {
	case n > 0 && short:
		n += extra
	case l.Rate == 0:
		n = max(n, float64(4*cfg.MinChunk))
	case short && !l.distant(): // the gauge has not measured the delay yet
		n = max(shortQueue(l.Rate, l.path.RoundTrip()), float64(4*cfg.MinChunk))
	default:
		n = max(n, l.fairWindow())
	}
	if g.oneSided { // an HCA needs large writes
		return max(n, float64(2*cfg.MinChunk))
	}
	return max(n, float64(min(minFlight, 2*cfg.MinChunk)))
}

// sideLimit returns the most that the gauge may ask for. See maxSideQueue.
func (l *Lane) sideLimit() float64 {
	if l.path.Leads() {
		return math.Inf(1)
	}
	return l.current.gauge.busier() * (2*l.MinRoundTrip + maxSideQueue).Seconds()
}

// window returns how many bytes keep the lane busy in any case. It is also the most that a sudden slowdown can trap there.
func (l *Lane) window() float64 {
	return l.Rate * max(20*time.Millisecond, 3*l.path.RoundTrip()).Seconds()
}

// fairWindow is window, unless the peer sends data too. Then it stays within what the peer's ceiling lets it match, and shrinks to a short
// queue as soon as the peer gets less than we do: its Acks wait behind our data.
func (l *Lane) fairWindow() float64 {
	m := &l.current.gauge
	if m.rate == 0 || !l.s.activity.receiving(l.s.now) {
		return l.window()
	}
	share := m.inbound / m.busier()
	queue := queueSlack.Seconds() * (1 + 3*share*share*share*share)
	return min(l.window(), m.busier()*(3*l.path.RoundTrip().Seconds()+queue))
}

// ceiling bounds the bytes in flight of operations that are sent in chunks, so that a failure strands little more than the path holds.
func (l *Lane) ceiling() float64 {
	base := float64(l.s.cfg.LaneBulk)
	return min(max(base, l.Rate*bulkTime.Seconds()), base*bulkFactor) + 2*l.Rate*l.path.RoundTrip().Seconds()
}

// bulkLimit returns how many bytes of large operations may be in flight on the lane.
func (l *Lane) bulkLimit() int {
	return int(min(l.flight(l.s.activity.interactive(l.s.now), l.current.gauge.bunched), l.ceiling()))
}

// smallLimit returns how many bytes of messages, of small operations, or of medium ones may be in flight on the lane.
func (l *Lane) smallLimit() int { return max(int(l.window()), 2*l.s.cfg.MinChunk) }

// floodsYield reports whether floods keep to Lane.flight. That takes requests or the peer's data beside them, and a peer that acknowledges
// on demand and keeps up with the rails. For one that does not, smaller batches would only lower its rate.
func (s *Session) floodsYield() bool {
	return (s.activity.besideFlood(s.now) || s.activity.receiving(s.now)) && !s.channels.peerLags && s.Has(feature.Sequence)
}

// floodLimit replaces smallLimit for a flood of messages.
func (l *Lane) floodLimit() int {
	most := max(l.smallLimit(), int(min(l.current.gauge.needed(), l.sideLimit()))) // only the gauge sees a delay that grows under load
	if !l.s.floodsYield() {
		return most
	}
	return min(most, int(l.flight(l.s.activity.besideFlood(l.s.now), l.current.gauge.bunched)))
}

// messageLimit returns the bytes of messages, queued or in flight, below which the lane takes the segment.
func (l *Lane) messageLimit(seg *segment) int {
	switch g := l.current; {
	case !seg.floods() || l.longAndUnfilled():
		return l.smallLimit()
	case g.gauge.emptying && g.gauged() > g.out.large:
		return 0
	}
	return l.floodLimit()
}

// takes reports whether the lane has capacity for the segment.
func (l *Lane) takes(seg *segment) bool { return l.current.out.messages < l.messageLimit(seg) }

// distant reports whether the lane's round trip outweighs a delayed Ack.
func (l *Lane) distant() bool { return l.path.RoundTrip() >= l.s.cfg.AckDelay }

// longAndUnfilled reports whether floods ignore the gauge: no queue has formed, and a burst would pay a round trip for each of its steps.
func (l *Lane) longAndUnfilled() bool { return l.distant() && !l.Saturated() }

// needsPromptAck reports whether a delayed Ack of the segment would let the lane fill up, or would look like a queue to the scheduler.
// On a long path the delay is too short for the latter, and many small Acks would use up the peer's congestion window.
func (l *Lane) needsPromptAck(seg *segment) bool {
	n, s := l.current.out.messages, l.s
	return 2*n >= l.messageLimit(seg) ||
		max(n, seg.channel.assigned) >= s.cfg.MinChunk && s.channels.rails() > 1 && !l.distant()
}

// chunkSize returns 4 ms of the lane's rate in whole pages, within the configured bounds. An unmeasured lane gets the minimum: on a slow
// path a large chunk would delay pings for so long that the connection would be declared dead every time.
func (l *Lane) chunkSize() uint64 {
	cfg := &l.s.cfg
	n := uint64(l.Rate*0.004) &^ (pageSize - 1)
	return min(max(n, uint64(cfg.MinChunk)), uint64(cfg.MaxChunk))
}

// largeChunkSize is chunkSize for large operations. Acks come a chunk at a time, so what remains in flight without one chunk must still
// fill the path.
func (l *Lane) largeChunkSize() uint64 {
	m, flight := &l.current.gauge, l.flight(l.s.activity.interactive(l.s.now), 0)
	n := min(flight/2, max(flight-m.rate*m.delay.Seconds(), 0)*3/4)
	if m.samples > 0 && m.opposed() { // the last chunk exceeds the limit, and must not tip the balance
		n = flight / 8
	}
	return min(l.chunkSize(), uint64(n)&^(pageSize-1)+pageSize)
}
