package session

import (
	"slices"
	"time"
)

const (
	// A lane is emptied every emptyEvery rounds, which costs it one round trip. If there is reason to doubt its delay, it is emptied after
	// emptySoon rounds.
	emptyEvery = 64
	emptySoon  = 4
	// The length of a round is averaged over roundsAveraged, and the bunching of Acks over bunchesAveraged.
	roundsAveraged  = 4
	bunchesAveraged = 16
	// headroom is how many round trips of its rate a lane has in flight for a short queue. Beyond one, they let the rate grow.
	headroom = 1.5
	// A rate that has fallen to doubtfulRate of its value at the latest measurement of the delay may be due to a longer one.
	doubtfulRate = 0.75
)

// flightGauge measures the round trip that a connection has without our own bulk data. Times the lane's rate, that keeps it busy.
//
// It is not the path's shortest. Other flows' queues and a busy CPU delay Acks too, and a limit that ignored them would lower the rate,
// then itself, and end at nothing. So now and then the lane is emptied of large chunks, and a ping goes ahead of the next one. The queue
// on the way back is measured apart, by every Ack.
//
// Invariant: while emptying is set, no large chunk is planned, and a gauged flood waits for its bytes in flight. It is cleared by
// the first plan that finds none of either in flight.
type flightGauge struct {
	// bunched is by how many bytes an Ack exceeds one chunk, on average. A receiver or a network that works in batches needs that much
	// more in flight, or the path would be idle while each batch is acknowledged.
	bunched float64
	// took is the length of the latest rounds.
	took time.Duration
	back returnQueue

	round round

	delay    time.Duration // the least of recent, which ignores a single hiccup
	recent   [3]time.Duration
	samples  int
	crowded  int // how many of the latest pings in a row went behind our own messages or medium operations
	emptying bool
	ping     uint64  // the number of the ping that measures delay; 0: none
	rounds   int     // since the lane was last emptied
	rateThen float64 // at that time
}

// round lasts from a plan until all that was then in flight is acknowledged.
type round struct {
	at       time.Duration // 0: none is in progress
	endsWith uint64        // outstanding.ackedBytes at its end
	chunk    uint64        // the size of its chunks
	full     bool          // the lane had enough in flight, so a low rate is not for lack of data
	gauged   bool          // the gauge limited the lane, and not Lane.window
}

// shortQueue returns the bytes in flight that fill a path and leave a short queue, if each chunk is acknowledged promptly.
func shortQueue(rate float64, delay time.Duration) float64 {
	return rate * (headroom*delay.Seconds() + queueSlack.Seconds())
}

// needed returns shortQueue for this connection, or 0 if its delay is unknown.
func (m *flightGauge) needed(rate float64) float64 {
	if m.samples == 0 {
		return 0
	}
	return shortQueue(rate, m.delay+m.back.delay())
}

// gauged returns the bytes in flight that the gauge limits: large chunks, and floods that yield or whose rounds outlast their window.
func (g *Generation) gauged() int {
	if g.out.flood > 0 && !g.lane.longAndUnfilled() && (g.s.floodsYield() || g.gauge.took > windowTime) {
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
	l := g.lane
	// A sender with a window of its own, such as a stream, can build a queue without ever reaching the lane's limit.
	queues := yields && l.Rate > 0 && float64(g.gauged()) > shortQueue(l.Rate, max(l.MinRoundTrip, m.delay)+m.back.delay())
	m.round = round{
		at: g.s.now, endsWith: g.out.ackedBytes + g.out.inFlight, chunk: l.largeChunkSize(),
		full: queues || full, gauged: yields && g.gauged() > 0 || m.needed(l.Rate) > l.window(),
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
	if m.took == 0 {
		m.took = took
	}
	m.took += (took - m.took) / roundsAveraged
	if r.full {
		m.bunched += (float64(n-min(n, r.chunk)) - m.bunched) / bunchesAveraged
		m.reviewDelay(r.gauged, took, g.lane.Rate)
		m.emptying = m.emptying || r.gauged && m.rounds >= emptySoon && m.inflated() && !g.crowded()
	}
}

// reviewDelay decides, after a full round, whether the delay is measured again.
func (m *flightGauge) reviewDelay(gauged bool, took time.Duration, rate float64) {
	m.rounds++
	if m.rateThen == 0 {
		m.rateThen = rate
	}
	due := gauged && (m.samples == 0 && m.ping == 0 || m.rounds >= emptyEvery)
	early := (gauged || took > windowTime) && m.rounds >= emptySoon && m.doubtful(rate) // Lane.window can shrink too
	m.emptying = m.emptying || due || early
}

// doubtful reports whether the delay may have grown: the rate has fallen, or the latest ping took much longer.
func (m *flightGauge) doubtful(rate float64) bool {
	if rate < m.rateThen*doubtfulRate {
		return true
	}
	return m.samples > 0 && m.recent[(m.samples-1)%len(m.recent)] > time.Duration(headroom*float64(m.delay))+queueSlack
}

// inflated reports whether every recent sample includes a queue of our own. It is then measured again as soon as that queue is gone.
func (m *flightGauge) inflated() bool {
	return m.samples > 0 && m.crowded >= min(m.samples, len(m.recent))
}

// crowded reports whether a ping would queue behind data that the gauge does not limit.
func (g *Generation) crowded() bool {
	return float64(g.out.inFlight)-float64(g.gauged()) > max(shortQueue(g.lane.Rate, g.lane.MinRoundTrip), inlineOp)
}

// noteQueue precedes emptied, with the result of Generation.crowded.
func (m *flightGauge) noteQueue(crowded bool) {
	m.crowded++
	if !crowded {
		m.crowded = 0
	}
}

// emptied resumes sending behind the given ping.
func (m *flightGauge) emptied(ping uint64, rate float64) {
	m.emptying, m.ping, m.rounds, m.rateThen = false, ping, 0, rate
}

// noteClock records a frame with the peer's clock, and returns what returnQueue.sample does.
func (m *flightGauge) noteClock(s *Session, clock uint64, most time.Duration) (queued time.Duration) {
	if clock == 0 {
		return 0
	}
	queued = m.back.sample(s.now, clock, most)
	m.back.average(queued, s.activity.receiving(s.now))
	return queued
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
