package sched

import (
	"slices"
	"time"
)

// ProbeSize is the padding of a full-size probe in bytes. It exceeds a jumbo frame.
const ProbeSize = 10 << 10

const (
	// A train is plainRounds pings and then up to trainRounds full-size probes, one at a time: enough to exhaust a shaper's burst.
	plainRounds = 2
	trainRounds = 24
	// resolution is the shortest transmission time that a probe can tell from noise; probeLimit is the rate that corresponds to it.
	resolution = 300 * time.Microsecond
	probeLimit = ProbeSize * float64(time.Second) / float64(resolution)
	// proofTime is how long a proven path waits for the rest of its train.
	proofTime = 100 * time.Millisecond

	// An idle path is probed at most every refreshEvery, with at most 1/refreshPart of the session's traffic and of its own rate.
	// One that is set aside is probed every retryEvery, however light that traffic is.
	refreshEvery = time.Second
	refreshPart  = 8
	retryEvery   = 5 * time.Second
)

// prober measures a path that application data does not.
type prober struct {
	running bool
	waiting bool // for an answer
	urgent  bool // the path has just lost its traffic, perhaps to a wrong estimate
	round   int
	sentAt  time.Duration
	base    time.Duration    // the quickest plain round
	recent  [3]time.Duration // the latest full-size rounds
	crossed uint64           // bytes of the peer's data during the train

	// At the start of the last train, or of the last period with enough data.
	at             time.Duration
	traffic, acked uint64
}

// refresh starts a train if one is due.
func (p *Path) refresh(now time.Duration) {
	r, s := &p.probe, p.s
	if r.running {
		return
	}
	if !p.trial.unproven && !r.urgent && now-r.at >= refreshEvery && p.acked-r.acked > (s.traffic-r.traffic)/uint64(8*len(s.paths)) {
		r.at, r.traffic, r.acked = now, s.traffic, p.acked
	}
	if p.needsTrain(now) {
		*r = prober{running: true, at: now, traffic: s.traffic, acked: p.acked}
	}
}

func (p *Path) needsTrain(now time.Duration) bool {
	r, s := &p.probe, p.s
	traffic := s.traffic - r.traffic
	switch {
	case p.trial.unproven:
		return now >= p.trial.probeAt()
	case s.rivals < 2 || p.Use != s.home.Use || traffic == 0 || p.backlog() >= ProbeSize/8:
		return false
	case r.urgent, !p.carries && (now-r.at >= retryEvery || p.loss.lossy && !p.loss.confirmed):
		return true
	default:
		budget, pause := refreshPart*max(r.round, proofs)*ProbeSize, refreshEvery
		if p.rate.limit {
			pause = max(pause, time.Duration(min(float64(budget)/p.rate.value, retryEvery.Seconds())*float64(time.Second)))
		}
		return now-r.at >= pause && traffic >= uint64(budget*(s.rivals-1))
	}
}

// ProbeDue reports whether the path has a probe to send.
func (p *Path) ProbeDue() bool { return p.probe.running && !p.probe.waiting }

// Probing reports whether a full-size probe is in flight.
func (p *Path) Probing() bool { return p.probe.waiting && p.probe.round >= plainRounds }

// SendProbe records that the due probe goes out, and returns the bytes of padding that must precede its ping.
func (p *Path) SendProbe(now time.Duration) int {
	p.probe.waiting, p.probe.sentAt = true, now
	if p.Probing() {
		return ProbeSize
	}
	return 0
}

// ProbeAnswered records the answer to the probe, which the peer delayed by held.
func (p *Path) ProbeAnswered(now, held time.Duration) {
	r, t := &p.probe, &p.trial
	if !r.waiting {
		return
	}
	took := max(now-r.sentAt-held, 1)
	r.waiting = false
	if r.round++; r.round <= plainRounds {
		if r.base == 0 || took < r.base {
			r.base = took
		}
		return
	}
	r.recent[r.round%len(r.recent)] = took
	t.passed, t.stuck = t.passed+1, 0
	if r.round < plainRounds+proofs {
		return
	}
	r.running = !p.concludeTrain(now)
	if t.unproven && (!r.running || now-r.at >= proofTime) {
		t.unproven, t.rampAt = false, max(now, t.joinedAt+t.wait, 1)
	}
}

// concludeTrain reports whether the train is over, and if so updates the rate.
func (p *Path) concludeTrain(now time.Duration) bool {
	r, rate := &p.probe, &p.rate
	if p.acked-r.acked+p.backlog() >= ProbeSize || rate.value == 0 && p.trial.unproven && p.s.traffic == r.traffic {
		return true // data has taken over, or there is none to schedule
	}
	base, noise := min(r.base, p.rtt.value), resolution+p.rtt.value/16
	if r.crossed > lightLoad { // the answers queue behind the peer's data
		base, noise = r.base, resolution+r.base
	}
	took := r.recent
	slices.Sort(took[:])
	limit := took[0]-base > noise
	if r.round < plainRounds+trainRounds && (!limit || p.loss.lossy) {
		return false
	}
	sample := ProbeSize / noise.Seconds()
	if limit { // the median, as the first of them may have used the rest of a shaper's burst
		sample = ProbeSize / (took[1] - base).Seconds()
	}
	if rate.limit && sample > rate.value*3/2 && r.round < 2*trainRounds { // data suffers if an improvement is not real
		return false
	}
	if rate.limit = limit; limit || sample >= rate.value {
		rate.value, rate.at = sample, now
	}
	return true
}
