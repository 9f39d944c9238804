package session

import (
	"slices"
	"time"
)

const (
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
// Invariant: while emptying is set, no large chunk is planned, and a gauged flood waits for its bytes in flight. It is cleared by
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
	gauged   bool   // the gauge limited the lane, and not Lane.window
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

// opposed reports whether the peer sends bulk data too. Each end's Acks then wait behind its own data, so both ends have the same round
// trip, and their rates are in proportion to their bytes in flight.
func (m *flightGauge) opposed() bool { return 2*m.inbound > m.rate }

// busier returns the rate of the busier direction.
func (m *flightGauge) busier() float64 { return max(m.rate, m.inbound) }

// matching replaces needed while the lane is opposed. Both ends arrive at about the same value. If the peer has more in flight, we follow
// it, but stay below it so that neither outbids the other.
func (m *flightGauge) matching() float64 {
	return max(shortQueue(m.busier(), m.delay+queueSlack/3), m.inbound*m.took.Seconds()*15/16)
}

// gauged returns the bytes in flight that the gauge limits: large chunks, and floods that yield or whose rounds outlast their window.
func (g *Generation) gauged() int {
	if g.out.flood > 0 && !g.lane.longAndUnfilled() && (g.s.floodsYield() || g.gauge.took > deliveryMemory) {
		return g.out.large + g.out.flood
	}
	return g.out.large
}

// startRound begins to time what is in flight on g, unless a round is in progress. full says that the lane has reached its limit,
// and yields that the gauge has set that.
func (m *flightGauge) startRound(g *Generation, full, yields bool) {
	if m.round.at != 0 {
		return
	}
	l, rate := g.lane, g.lane.Rate
	if !l.Saturated() { // otherwise a rate that bunched Acks have inflated would never be corrected
		rate = max(rate, m.rate)
	}
	// A sender with a window of its own, such as a stream, can build a queue without ever reaching the lane's limit.
	queues := yields && l.Rate > 0 && float64(g.gauged()) > shortQueue(rate, max(l.MinRoundTrip, m.delay))
	m.round = round{
		at: g.s.now, bytes: g.out.inFlight, bytesIn: l.BytesIn, endsWith: g.out.ackedBytes + g.out.inFlight, chunk: l.largeChunkSize(),
		full: queues || full, gauged: yields && g.gauged() > 0 || m.needed() > l.window(),
	}
}

// acked ends the round if the latest Ack, of n bytes, has completed it.
func (m *flightGauge) acked(g *Generation, n uint64) {
	r, now, out := m.round, g.s.now, &g.out
	if r.at == 0 || out.ackedBytes < r.endsWith && out.large+out.flood > 0 {
		return
	}
	m.round.at = 0
	took := now - r.at
	if out.ackedBytes < r.endsWith || took <= 0 { // the kernel took only a part of the plan, and the rest went elsewhere
		return
	}
	inbound := float64(g.lane.BytesIn-r.bytesIn) / took.Seconds()
	if m.took == 0 {
		m.inbound, m.took = inbound, took
	}
	m.inbound += (inbound - m.inbound) / 4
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
	if r.full {
		m.bunched += (float64(n-min(n, r.chunk)) - m.bunched) / 16
		m.reviewDelay(r.gauged, took, g.lane.path.RoundTrip())
	}
}

// reviewDelay decides, after a full round, whether the delay is measured again. shortest is the path's round trip without queues.
func (m *flightGauge) reviewDelay(gauged bool, took, shortest time.Duration) {
	m.rounds++
	if m.rateThen == 0 {
		m.rateThen = m.busier()
	}
	due := gauged && (m.samples == 0 && m.ping == 0 || m.rounds >= emptyEvery)
	early := (gauged || took > deliveryMemory) && m.rounds >= emptySoon && m.doubtful() // Lane.window can shrink too
	// Such rounds are not due to the queue that we aim at. Left at this delay, our direction would starve.
	early = early || m.opposed() && m.ping == 0 && min(took, m.took) > 2*max(m.delay, shortest)+deliveryMemory
	// A ping would measure the peer's queue, so try a shorter delay until the rate falls.
	if due && !early && m.opposed() {
		m.addDelay(max(m.delay*3/4, shortest))
		m.emptied(0)
		return
	}
	m.emptying = m.emptying || due || early
}

// doubtful reports whether the delay may have grown: the rate has fallen, or the latest ping took much longer.
func (m *flightGauge) doubtful() bool {
	return m.busier() < m.rateThen*3/4 || m.samples > 0 && m.recent[(m.samples-1)%len(m.recent)] > m.delay*3/2+queueSlack
}

// emptied resumes sending behind the given ping.
func (m *flightGauge) emptied(ping uint64) {
	m.emptying, m.ping, m.rounds, m.rateThen = false, ping, 0, m.busier()
}

// pingAnswered records the round trip of a ping, if it is the one that went ahead of the chunks.
func (m *flightGauge) pingAnswered(seq uint64, trip time.Duration) {
	if seq < m.ping || m.ping == 0 {
		return
	}
	if seq == m.ping { // otherwise the reply to a later ping has replaced its own
		m.addDelay(max(trip, 0))
	}
	m.ping = 0
}

func (m *flightGauge) addDelay(d time.Duration) {
	m.recent[m.samples%len(m.recent)] = d
	m.samples++
	m.delay = slices.Min(m.recent[:min(m.samples, len(m.recent))])
}
