package share

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// This file is the rule by which background transfers yield to a node's other traffic, the foreground. speed.go has the exception.
//
// Nothing tells a node what limits a transfer, so it tries. The background pauses until its queues have drained, and the foreground is
// measured alone. If that makes it clearly faster, the background is paced for a while. All NICs do so together, because the foreground
// would avoid one that is still crowded.

const (
	// A period lasts for periodBytes of all traffic and one report of each background connection, within these bounds. Connections that
	// share a queue report in lumps, and a shorter one would measure a lump or a gap. A trial measures for one period, and all else for a
	// window of several.
	minPeriod, maxPeriod = 10 * time.Millisecond, 200 * time.Millisecond
	periodBytes          = 256 << 10
	windowPeriods        = 4
	// Queues may take drainPeriods to drain. Pacing lasts paceTrials times as long as the foreground has suffered for its trial. The first
	// time it has 1/firstPart of that, because a foreground that has just begun gains by itself.
	drainPeriods, paceTrials, firstPart = 128, 32, 4
	// A trial that has failed has left the NICs idle for a period. It is repeated after firstRetry periods. That doubles up to lastRetry,
	// until the foreground doubles.
	firstRetry, lastRetry = 32, 256

	// Less than 1/gainPart is noise: as a gain of the foreground, and as the background's part of the traffic.
	gainPart = 8
	// The background always gets 1/floorPart of the total, as it does within a session.
	floorPart = 17
	// It gives up at most price times what the foreground takes, so light traffic cannot leave the NICs idle.
	price = 8
	// Within those bounds, it leaves 1-fill of the total for the foreground to grow into, and slows down while that has less than keep of
	// its rate alone.
	fill, keep = 0.9, 0.95
)

type phase uint8

const (
	free     phase = iota
	trying         // the background is paused
	climbing       // its pace doubles in each window, until the foreground notices
	pacing
)

// Meter divides one direction of a node's NICs between the background and the foreground. Rates are in bytes per second.
type Meter struct {
	foreground atomic.Int64  // bytes since began
	clearings  atomic.Uint32 // see AddForeground

	mu         sync.Mutex
	background int64
	round      int64         // the part of background that was the first report of a connection
	began      time.Duration // of the measurement in progress
	period     time.Duration
	phase      phase
	until      time.Duration // when the phase ends at the latest; while free, when the next trial is due
	triedAt    time.Duration // when the latest trial began
	retry      int           // the periods that the latest retry has waited
	confirmed  bool          // the foreground has gained throughout the latest pacing

	// The rates of the foreground and of all traffic in the latest free windows. The highest count, since traffic comes in bursts.
	before, totals [4]float64
	windows        int
	peak           float64 // the foreground's highest rate since it last had a trial
	alone, recent  float64 // the foreground's highest rate since the trial, and its average

	// The background may move allowed. Until paidAt it has moved owed bytes, and waited for paid of them.
	allowed, owed, paid float64
	paidAt              time.Duration
}

// Ticket is a connection's place in the queue of a Meter. The zero value has none.
type Ticket struct {
	place      float64
	reportedIn time.Duration // Meter.began at its latest report
	speed      speed
}

// AddForeground counts bytes that have crossed the network. It takes no lock. The result changes whenever the background has cleared the
// NICs, which outdates what the foreground has measured on them.
func (m *Meter) AddForeground(bytes int) (clearings uint32) {
	m.foreground.Add(int64(bytes))
	return m.clearings.Load()
}

// AddBackground counts bytes that have crossed a connection, which may be none. Unless it returns 0, the connection must pause its
// background transfers, and call it again after that time.
func (m *Meter) AddBackground(now time.Duration, bytes int, t *Ticket) (pause time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	now = max(now, m.paidAt) // each session has read the clock for itself
	t.speed.add(now, bytes)
	faster := m.phase != free && t.speed.exceeds(m.total())
	if faster { // it is no part of what the meter divides
		bytes = 0
	}
	m.background += int64(bytes)
	if bytes > 0 && t.reportedIn != m.began {
		m.round, t.reportedIn = m.round+int64(bytes), m.began
	}
	m.paid = min(m.paid+m.allowed*(now-m.paidAt).Seconds(), m.owed+m.allowed*m.period.Seconds()/2)
	m.paidAt = now
	m.review(now)
	if faster || t.speed.mayExceed(m.total(), now, m.period) {
		t.place = 0
		return 0
	}
	if bytes > 0 && m.phase != free && (m.phase != trying || t.place == 0) { // most of what drains in a trial is not charged
		m.owed += float64(bytes)
		t.place = m.owed
	}
	switch {
	case m.phase == trying:
		return m.began + m.period - now
	case m.phase == free || t.place <= m.paid:
		t.place = 0
		return 0
	}
	wait := seconds((t.place-m.paid)/m.allowed) + 1
	return min(wait, max(m.period, wait/windowPeriods)) // the pace may change on the way
}

func seconds(n float64) time.Duration { return time.Duration(n * float64(time.Second)) }

func (m *Meter) total() float64 { return slices.Max(m.totals[:]) }

// review ends the measurement in progress if it is complete, and acts on it.
func (m *Meter) review(now time.Duration) {
	switch elapsed := now - m.began; m.phase {
	case free:
		enough := m.background+m.foreground.Load() >= windowPeriods*(periodBytes+m.round)
		if elapsed >= windowPeriods*maxPeriod || elapsed >= windowPeriods*minPeriod && enough {
			m.considerTrial(now)
		}
	case trying:
		if m.background > 0 && now < m.until { // the queues are still draining
			m.measure(now)
			m.announceTrial()
		} else if elapsed >= m.period {
			m.endTrial(now)
		}
	default:
		if elapsed >= windowPeriods*m.period {
			m.adjust(now)
		}
	}
}

// measure returns the rates since its previous call.
func (m *Meter) measure(now time.Duration) (foreground, background float64) {
	elapsed := max(now-m.began, 1).Seconds()
	foreground, background = float64(m.foreground.Swap(0))/elapsed, float64(m.background)/elapsed
	m.began, m.background, m.round = now, 0, 0
	return foreground, background
}

// considerTrial begins a trial if one is due, and both kinds of traffic are there.
func (m *Meter) considerTrial(now time.Duration) {
	round := m.round
	foreground, background := m.measure(now)
	if background*gainPart <= foreground+background {
		return
	}
	i := m.windows % len(m.before)
	m.before[i], m.totals[i] = foreground, foreground+background
	m.windows++
	isNew := foreground > 2*m.peak
	m.peak = max(foreground, m.peak)
	switch {
	case isNew: // it may have begun within this window, so the next one counts
		m.until, m.retry = now, 0
	case now >= m.until && slices.Max(m.before[:]) > 0:
		m.period = min(max(seconds(periodBytes/m.total()+float64(round)/background), minPeriod), maxPeriod)
		m.phase, m.triedAt, m.until = trying, now, now+drainPeriods*m.period
		m.allowed, m.paid = 0, m.owed
		m.announceTrial()
	}
}

// announceTrial has the foreground measure its rails anew, since a reader that still avoids a NIC would show no gain. That ends once
// trials have become rare: the foreground probably has other NICs then, and would only try its slow rails again.
func (m *Meter) announceTrial() {
	if m.retry < lastRetry {
		m.clearings.Add(1)
	}
}

func (m *Meter) endTrial(now time.Duration) {
	drained := m.began - m.triedAt // now is far later if all background connections have closed in between
	m.recent, _ = m.measure(now)
	if !m.gains() || m.recent*price*gainPart < m.total() {
		m.giveUp(now)
		return
	}
	span := paceTrials * (windowPeriods*m.period + drained)
	if !m.confirmed {
		span /= firstPart
	}
	m.until = now + span
	m.makeRoom(0)
	m.paid -= m.allowed * m.period.Seconds() // the foreground's first pings find empty queues
}

// makeRoom gives the background its least pace for a window, in which the foreground's sessions measure their rails anew.
func (m *Meter) makeRoom(alone float64) {
	m.phase, m.alone, m.allowed = climbing, alone, m.least()
	m.clearings.Add(1)
}

// adjust follows each window after a trial.
func (m *Meter) adjust(now time.Duration) {
	foreground, _ := m.measure(now)
	if m.alone == 0 { // the trial does not count any further: a steady load gains in it too, by what it had queued
		m.recent = foreground
	}
	m.recent = (m.recent + foreground) / 2
	switch {
	case !m.gains():
		m.giveUp(now)
	case now >= m.until:
		m.phase, m.confirmed, m.peak, m.retry = free, true, m.alone, 0
	case clearlyAbove(foreground, m.alone): // it is still growing, so its rate alone is not known yet
		m.makeRoom(foreground)
	default:
		m.setPace(foreground)
	}
}

func (m *Meter) setPace(foreground float64) {
	m.alone = max(m.alone, m.recent)
	kept := foreground / m.alone
	wanted := m.allowed + (kept-keep)*m.total()/2
	if m.phase == climbing && kept >= keep {
		wanted = 2 * m.allowed
	} else {
		m.phase = pacing
	}
	m.allowed = max(min(wanted, fill*m.total()-m.alone), m.total()-price*foreground, m.least())
}

func (m *Meter) least() float64 { return m.total() / floorPart }

func clearlyAbove(rate, other float64) bool { return rate*gainPart > other*(gainPart+1) }

// gains reports whether the foreground is faster for the background's yielding. If it has far more than both had, it has grown by itself.
func (m *Meter) gains() bool {
	return clearlyAbove(m.recent, slices.Max(m.before[:])) && m.recent < 2*m.total()
}

func (m *Meter) giveUp(now time.Duration) {
	m.retry = min(max(2*m.retry, firstRetry), lastRetry)
	m.phase, m.confirmed, m.until = free, false, now+time.Duration(m.retry)*m.period
	m.peak = slices.Max(m.before[:])
}
