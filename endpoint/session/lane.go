package session

import (
	"slices"
	"time"

	"railyard/endpoint/session/sched"
	"railyard/wire"
)

// Lane is the session's state for one rail. It outlives the rail's connections, each of which is a Generation.
type Lane struct {
	s  *Session
	ID wire.RailID
	// Rate is the measured rate in bytes per second, or 0 before the first measurement.
	Rate float64
	// RoundTrip and Jitter are smoothed from pings. MinRoundTrip is the lowest sample.
	RoundTrip, Jitter, MinRoundTrip time.Duration
	// BytesOut and BytesIn are totals over all generations, including RDMA writes.
	BytesOut, BytesIn uint64

	path    *sched.Path
	current *Generation     // the newest that was attached; nil before the first
	gens    []*Generation   // those whose retirement has not finished, oldest first
	highest wire.Generation // the highest number that was reserved, attached or retired
	barred  wire.Generation // the highest number that the peer has retired without it being attached here

	degraded bool        // as of the latest DegradedChanged effect
	width    sched.Width // as of the latest announceWidth
}

// maxLeap bounds how far a join may raise a rail's generation number, so that a peer cannot exhaust the numbers.
const maxLeap = 1 << 32

// Current returns the lane's newest generation, or nil before the first.
func (l *Lane) Current() *Generation { return l.current }

// Find returns a generation by its number, or nil if it was never attached or its retirement has finished.
func (l *Lane) Find(id wire.Generation) *Generation {
	for _, g := range l.gens {
		if g.ID == id {
			return g
		}
	}
	return nil
}

// Up reports whether the lane is connected and not suspect. See also Carries.
func (l *Lane) Up() bool { return l.current != nil && l.current.Usable() }

// NextGeneration returns the number for our next dial of this rail.
func (l *Lane) NextGeneration() wire.Generation { return l.highest.Next(l.s.cfg.Opener) }

// Reserve claims a generation number during a handshake, so that no lower one is accepted meanwhile. It returns false if the number does
// not exceed every one that has joined or been retired on the rail (rule 7).
func (l *Lane) Reserve(id wire.Generation) bool {
	if id <= l.highest || id-l.highest > maxLeap || l.s.closed != nil {
		return false
	}
	l.highest = id
	return true
}

// FenceOlder fences every generation of the rail below id, and reports whether all of them are quiet. A Quiet effect follows for each that
// is not.
func (l *Lane) FenceOlder(now time.Duration, id wire.Generation, cause error) bool {
	l.s.now = now
	quiet := true
	for _, g := range slices.Clone(l.gens) {
		if g.ID < id {
			g.fence(cause)
			quiet = quiet && g.life.quiet()
		}
	}
	return quiet
}

// Attach is AttachUnder with the zero Terms.
func (l *Lane) Attach(now time.Duration, id wire.Generation, user any) *Generation {
	return l.AttachUnder(now, id, user, Terms{})
}

// AttachUnder starts a generation whose handshake has succeeded. It gets work once the rail's older generations are retired.
// The result is nil if the session is closed, or a higher generation has joined or been retired meanwhile.
func (l *Lane) AttachUnder(now time.Duration, id wire.Generation, user any, terms Terms) *Generation {
	s := l.s
	s.now = now
	if s.closed != nil || id < l.highest || !l.mayAttach(id) {
		return nil
	}
	g := newGeneration(l, id, user, terms)
	l.highest, l.current, l.gens = id, g, append(l.gens, g)
	s.lanes.updateSilence()
	s.tombs.sweep()
	g.repeatUnanswered()
	l.activate()
	return g
}

// mayAttach reports whether a generation that is not attached still could be.
func (l *Lane) mayAttach(id wire.Generation) bool {
	return id > l.barred && (l.current == nil || id > l.current.ID)
}

// bar prevents a generation that the peer has retired from being attached later. We have told the peer that none of its frames was applied.
func (l *Lane) bar(id wire.Generation) { l.barred, l.highest = max(l.barred, id), max(l.highest, id) }

// forget drops a generation whose retirement has finished.
func (l *Lane) forget(g *Generation) {
	l.gens = slices.DeleteFunc(l.gens, func(other *Generation) bool { return other == g })
	l.activate()
}

// activate lets the current generation take work, unless an older one is still being retired (rule 3).
func (l *Lane) activate() {
	g, s := l.current, l.s
	if len(l.gens) == 0 || l.gens[0] != g || !g.life.activate() {
		return
	}
	s.fx.add(Effect{Kind: LaneUp, Gen: g})
	l.path.Joined(s.now)
	s.lanes.steer()
	g.wake()
}

func (l *Lane) countOut(bytes uint64) {
	l.BytesOut += bytes
	l.s.stats.BytesOut += bytes
}

func (l *Lane) countIn(bytes uint64) {
	l.BytesIn += bytes
	l.s.stats.BytesIn += bytes
}

// addRoundTrip smooths the round trip and its jitter with the weights that TCP uses (RFC 6298).
func (l *Lane) addRoundTrip(rtt time.Duration) {
	if rtt < 0 {
		return
	}
	if l.RoundTrip == 0 {
		l.RoundTrip, l.Jitter, l.MinRoundTrip = rtt, rtt/2, rtt
		return
	}
	l.Jitter += ((l.RoundTrip - rtt).Abs() - l.Jitter) / 4
	l.RoundTrip += (rtt - l.RoundTrip) / 8
	l.MinRoundTrip = min(l.MinRoundTrip, rtt)
}

// addRateSample tells the scheduler of acked bytes. inFlight is the lane's load before that Ack. Unless prompt is set, the peer may
// have delayed the Ack.
func (l *Lane) addRateSample(acked, inFlight uint64, prompt bool) {
	ackDelay := l.s.cfg.AckDelay
	if prompt {
		ackDelay = 0
	}
	// The time that the Ack has queued on its way back says nothing about the path from here to the peer, so it is discounted too.
	ackDelay += l.current.gauge.back.mean
	before := l.path.Rate()
	l.path.Acked(l.s.now, acked, inFlight, ackDelay)
	if rate := l.path.Rate(); rate != before {
		l.Rate = rate
	}
	l.current.sampling.askForLoss(l.s.now, l, false)
}
