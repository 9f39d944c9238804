package session

import (
	"slices"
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

	// deliveryMemory is the length of a round whose sample replaces the rate entirely.
	deliveryMemory = 20 * time.Millisecond
	// A lane is emptied every emptyEvery rounds, which costs it one round trip. If there is reason to doubt its delay, it is emptied after
	// emptySoon rounds.
	emptyEvery = 64
	emptySoon  = 4
)

// flightGauge measures the bytes that keep a connection busy: its rate times the round trip without our own large chunks.
//
// That round trip is not the path's shortest. Other flows' queues, the peer's bulk and a busy CPU all delay Acks, and a limit that ignored
// them would lower the rate, then itself, and end at nothing. So now and then the lane is emptied of large chunks, and a ping goes ahead of
// the next one.
//
// Invariant: while emptying is set, no large chunk is planned, and a flood that yields waits for its bytes in flight. It is cleared by
// the first plan that finds none of either in flight.
type flightGauge struct {
	rate float64 // bytes per second; 0: unknown
	// bunched is by how many bytes an Ack exceeds one chunk, on average. A receiver or a network that works in batches needs that much
	// more in flight, or the path would be idle while each batch is acknowledged.
	bunched float64
	// inbound is the rate of the peer's data during the latest rounds, and took their length.
	inbound float64
	took    time.Duration

	round round

	delay    time.Duration // the least of recent, which ignores a single hiccup
	recent   [3]time.Duration
	samples  int
	emptying bool
	ping     uint64  // the number of the ping that measures delay; 0: none
	rounds   int     // since the lane was last emptied
	rateThen float64 // at that time
}

// round lasts from a plan until all that was then in flight is acknowledged.
type round struct {
	at       time.Duration // 0: none is in progress
	bytes    uint64
	bytesIn  uint64 // Lane.BytesIn at its start
	endsWith uint64 // outstanding.ackedBytes at its end
	chunk    uint64 // the size of its chunks
	full     bool   // the lane had enough in flight, so a low rate is not for lack of data
	gauged   bool   // the gauge limited the lane, and not the scheduler's window
}

// shortQueue returns the bytes in flight that fill a path and leave a short queue, if each chunk is acknowledged promptly. Half a round
// trip is added so that the rate can grow.
func shortQueue(rate float64, delay time.Duration) float64 {
	return rate * (delay*3/2 + queueSlack).Seconds()
}

// needed returns shortQueue for this connection, or 0 if that is unknown.
func (m *flightGauge) needed() float64 {
	if m.samples == 0 {
		return 0
	}
	return shortQueue(m.rate, m.delay)
}

// gauged returns the bytes in flight that the gauge limits: large chunks, and floods while they yield.
func (g *Generation) gauged() int {
	if g.out.flood > 0 && g.s.floodsYield() {
		return g.out.large + g.out.flood
	}
	return g.out.large
}

// startRound begins to time what is in flight on g, unless a round is in progress. full says that the lane has reached its limit.
func (m *flightGauge) startRound(g *Generation, full bool) {
	if m.round.at != 0 {
		return
	}
	l, interactive := g.lane, g.s.activity.interactive(g.s.now)
	// A sender with a window of its own, such as a stream, can build a queue without ever reaching the lane's limit.
	queues := interactive && l.Rate > 0 && float64(g.gauged()) > shortQueue(max(l.Rate, m.rate), max(l.MinRoundTrip, m.delay))
	m.round = round{
		at: g.s.now, bytes: g.out.inFlight, bytesIn: l.BytesIn, endsWith: g.out.ackedBytes + g.out.inFlight, chunk: l.largeChunkSize(),
		full: queues || full, gauged: interactive || m.needed() > l.path.Window(l.Rate),
	}
}

// acked ends the round if the latest Ack, of n bytes, has completed it.
func (m *flightGauge) acked(g *Generation, n uint64) {
	r, now, out := m.round, g.s.now, &g.out
	if r.at == 0 || out.ackedBytes < r.endsWith && g.gauged() > 0 {
		return
	}
	m.round.at = 0
	took := now - r.at
	if out.ackedBytes < r.endsWith || took <= 0 { // the kernel took only a part of the plan, and the rest went elsewhere
		return
	}
	m.inbound += (float64(g.lane.BytesIn-r.bytesIn)/took.Seconds() - m.inbound) / 4
	m.took += (took - m.took) / 4
	switch sample := float64(r.bytes) / took.Seconds(); {
	case !r.full && (sample < m.rate || m.rate == 0):
		return
	case m.rate == 0:
		m.rate = sample
	case sample > m.rate && took <= m.delay*5/4: // no queue has formed, so the flight doubles, as in TCP's slow start
		m.rate = min(sample*4/3, 2*m.rate)
	default: // the bounds keep a shaper's burst, or one retransmission, from setting the rate
		weight := min(max(float64(took)/float64(deliveryMemory), 1.0/8), 1)
		if sample > m.rate { // a megabyte is more than such a burst, however short its time
			weight = max(weight, float64(r.bytes)/float64(r.bytes+1<<20))
		}
		m.rate += (min(max(sample, m.rate/2), 2*m.rate) - m.rate) * weight
	}
	if !r.full {
		return
	}
	m.bunched += (float64(n-min(n, r.chunk)) - m.bunched) / 16
	m.rounds++
	if m.rateThen == 0 {
		m.rateThen = m.rate
	}
	due := r.gauged && (m.samples == 0 && m.ping == 0 || m.rounds >= emptyEvery)
	early := (r.gauged || took > deliveryMemory) && m.rounds >= emptySoon && m.doubtful() // the scheduler's window can shrink too
	m.emptying = m.emptying || due || early
}

// doubtful reports whether the delay may have grown: the rate has fallen, or the latest ping took much longer.
func (m *flightGauge) doubtful() bool {
	return m.rate < m.rateThen*3/4 || m.samples > 0 && m.recent[(m.samples-1)%len(m.recent)] > m.delay*3/2+queueSlack
}

// emptied resumes sending behind the given ping.
func (m *flightGauge) emptied(ping uint64) {
	m.emptying, m.ping, m.rounds, m.rateThen = false, ping, 0, m.rate
}

// pingAnswered records the round trip of a ping, if it is the one that went ahead of the chunks.
func (m *flightGauge) pingAnswered(seq uint64, trip time.Duration) {
	if seq < m.ping || m.ping == 0 {
		return
	}
	if seq == m.ping { // otherwise the reply to a later ping has replaced its own
		m.recent[m.samples%len(m.recent)] = max(trip, 0)
		m.samples++
		m.delay = slices.Min(m.recent[:min(m.samples, len(m.recent))])
	}
	m.ping = 0
}

// flight returns the bytes of large operations that the lane should have in flight. Beside small traffic that is just enough to fill the
// path. Otherwise it is the scheduler's longer window, which costs less CPU. extra is added to the former.
func (l *Lane) flight(extra float64) float64 {
	cfg, g := &l.s.cfg, l.current
	n := g.gauge.needed()
	if l.twoWay() {
		n, extra = l.twoWayFlight(), 0
	}
	if !l.path.Leads() {
		n = min(n, max(g.gauge.rate, g.gauge.inbound)*(2*l.MinRoundTrip+maxSideQueue).Seconds())
	}
	switch {
	case n > 0 && l.s.activity.interactive(l.s.now):
		n += extra
	case l.Rate == 0:
		n = max(n, float64(4*cfg.MinChunk))
	case l.s.activity.interactive(l.s.now) && !l.distant(): // the gauge has not measured the delay yet
		n = max(shortQueue(l.Rate, l.path.RoundTrip()), float64(4*cfg.MinChunk))
	default:
		n = max(n, l.path.Window(l.Rate))
	}
	if g.oneSided { // an HCA needs large writes
		return max(n, float64(2*cfg.MinChunk))
	}
	return max(n, float64(min(minFlight, 2*cfg.MinChunk)))
}

// twoWay reports whether both ends send bulk data on the lane beside small traffic, and short queues explain its delay. Longer ones are
// the work of a busy CPU, of other flows, or of a peer that has no reason to keep them short.
func (l *Lane) twoWay() bool {
	m := &l.current.gauge
	return m.samples > 0 && 2*m.inbound > m.rate && m.took < l.path.RoundTrip()*3/2+5*queueSlack &&
		l.s.activity.interactive(l.s.now)
}

// twoWayFlight replaces the gauge's result if twoWay holds. Each end's Acks then wait behind its own data, so the end with more in flight
// starves the other. Both therefore use the higher of the two rates, and neither outbids the queue that it measures at the other end.
func (l *Lane) twoWayFlight() float64 {
	m := &l.current.gauge
	loop := max(l.path.RoundTrip()*3/2+2*queueSlack, m.delay+queueSlack/4)
	return min(max(m.rate, m.inbound)*loop.Seconds(), max(m.needed(), l.path.Window(l.Rate))) // the link may be asymmetric
}

// ceiling bounds the bytes in flight of operations that are sent in chunks, so that a failure strands little more than the path holds.
func (l *Lane) ceiling() float64 {
	base := float64(l.s.cfg.LaneBulk)
	return min(max(base, l.Rate*bulkTime.Seconds()), base*bulkFactor) + 2*l.Rate*l.path.RoundTrip().Seconds()
}

// bulkLimit returns how many bytes of large operations may be in flight on the lane.
func (l *Lane) bulkLimit() int { return int(min(l.flight(l.current.gauge.bunched), l.ceiling())) }

// smallLimit returns how many bytes of messages, of small operations, or of medium ones may be in flight on the lane.
func (l *Lane) smallLimit() int { return max(int(l.path.Window(l.Rate)), 2*l.s.cfg.MinChunk) }

// floodsYield reports whether floods keep to a short queue. That takes requests beside them, and a peer that acknowledges on demand and
// keeps up with the rails. For one that does not, smaller batches would only lower its rate.
func (s *Session) floodsYield() bool {
	return s.activity.besideFlood(s.now) && !s.channels.peerLags && s.Has(feature.Sequence)
}

// floodLimit replaces smallLimit for a flood of messages beside requests.
func (l *Lane) floodLimit() int { return min(l.smallLimit(), int(l.flight(l.current.gauge.bunched))) }

// messageLimit returns the bytes of messages, queued or in flight, below which the lane takes the segment.
func (l *Lane) messageLimit(seg *segment) int {
	switch g := l.current; {
	case !seg.floods() || !l.s.floodsYield():
		return l.smallLimit()
	case l.distant() && !l.Saturated(): // no queue has formed yet, and a burst would pay a round trip for each step of the gauge
		return l.smallLimit()
	case g.gauge.emptying && g.out.flood > 0:
		return 0
	}
	return l.floodLimit()
}

// takes reports whether the lane has capacity for the segment.
func (l *Lane) takes(seg *segment) bool { return l.current.out.messages < l.messageLimit(seg) }

// distant reports whether the lane's round trip outweighs a delayed Ack.
func (l *Lane) distant() bool { return l.path.RoundTrip() >= l.s.cfg.AckDelay }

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
	m, flight := &l.current.gauge, l.flight(0)
	n := min(flight/2, max(flight-m.rate*m.delay.Seconds(), 0)*3/4)
	if l.twoWay() { // the last chunk exceeds the limit, and must not tip the balance
		n = flight / 8
	}
	return min(l.chunkSize(), uint64(n)&^(pageSize-1)+pageSize)
}
