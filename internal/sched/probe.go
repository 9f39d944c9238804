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
	// lossTrainTime ends a train that goes on only to count losses. On a slow path it would hold up the traffic of other sessions.
	lossTrainTime = 250 * time.Millisecond
	// proofTime is how long a proven path waits for the rest of its train.
	proofTime = 100 * time.Millisecond

	// An idle path is probed at most every refreshEvery, with at most 1/refreshPart of what this end sends and of its own rate. The
	// pause doubles, up to maxCalm times, with each train that finds nothing new, and up to limitedCalm times if the path has a
	// limit that may yet be lifted.
	// One that is set aside is probed every retryEvery, however light that traffic is.
	refreshEvery = time.Second
	refreshPart  = 8
	maxCalm      = 5
	limitedCalm  = 3
	retryEvery   = 5 * time.Second
	// standbyEvery is how often a standby is probed while the active paths are slow or lossy, and a degraded path while there is no
	// traffic.
	standbyEvery = time.Minute
)

// prober measures a path that application data does not.
type prober struct {
	running bool
	waiting bool // for an answer
	urgent  bool // the path has just lost its traffic, perhaps to a wrong estimate
	calm    int  // trains in a row that have found nothing
	round   int
	sentAt  time.Duration
	base    time.Duration    // the quickest plain round
	recent  [3]time.Duration // the latest full-size rounds
	crossed uint64           // bytes of the peer's data during the train

	// At the start of the last train, or of the last period with enough data.
	at                   time.Duration
	traffic, sent, acked uint64
}

// refresh starts a train if one is due.
func (p *Path) refresh(now time.Duration) {
	r, s := &p.probe, p.s
	if r.running {
		return
	}
	if !p.trial.unproven && !r.urgent && now-r.at >= refreshEvery && p.acked-r.acked > (s.sent-r.sent)/uint64(8*len(s.paths)) {
		r.at, r.traffic, r.sent, r.acked = now, s.traffic, s.sent, p.acked
	}
	if p.needsTrain(now) {
		*r = prober{running: true, at: now, calm: r.calm, traffic: s.traffic, sent: s.sent, acked: p.acked}
	}
}

func (p *Path) needsTrain(now time.Duration) bool {
	r, s := &p.probe, p.s
	switch {
	case p.trial.unproven:
		return now >= p.trial.probeAt()
	case p.Use >= Draining || p.backlog() >= ProbeSize/8:
		return false
	case p.proving(), p.degraded.holds && now-r.at >= standbyEvery:
		return true
	case s.traffic == r.traffic:
		return false
	case !p.rival:
		return p.Use == Standby && s.wantsStandby(now, p)
	case s.rivals < 2:
		return false
	case r.urgent && p.carries: // only the home path has moved, which a quiet session does for every hiccup
		return s.sent-r.sent >= proofs*ProbeSize && now-r.at >= refreshEvery || now-r.at >= standbyEvery
	case r.urgent, !p.carries && now-r.at >= retryEvery:
		return true
	case p.acked == r.acked && p.rate.limit && p.rate.value*degradedFactor/2 < s.lead.evidence.shown &&
		p.evidence.ceiling() > 2*p.rate.value:
		return now-r.at >= refreshEvery/4 // it seems far slower than the lead, and a judgment needs more measurements
	default:
		budget, pause := refreshPart*max(r.round, proofs)*ProbeSize, refreshEvery<<r.calm
		if p.rate.limit {
			pause = max(pause, time.Duration(min(float64(budget)/p.rate.value, retryEvery.Seconds())*float64(time.Second)))
		}
		return now-r.at >= pause && s.sent-r.sent >= uint64(budget*(s.rivals-1))
	}
}

// wantsStandby reports whether an idle standby must be measured, because it might take over. It may be metered, so it is probed rarely
// unless its last result says that it would.
func (s *Scheduler) wantsStandby(now time.Duration, p *Path) bool {
	lead, age := s.lead, now-p.probe.at
	slow := lead.rate.limit && lead.known()*standbyFactor < probeLimit
	promising := s.takeover.suspected() || lead.known()*standbyFactor < p.known() ||
		lead.stall() > timeout/2+2*p.stall() && age >= retryEvery
	return (slow || lead.lossy()) && (p.probe.at == 0 || age >= standbyEvery || promising && age >= refreshEvery)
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
	if r.waiting = false; p.Use >= Draining && !t.unproven { // its NIC may be about to be unplugged
		r.running = false
		return
	}
	if r.round++; r.round <= plainRounds {
		if r.base == 0 || took < r.base {
			r.base = took
		}
		return
	}
	r.recent[r.round%len(r.recent)] = took
	t.passed, t.stuck, p.delivered = t.passed+1, 0, p.delivered+ProbeSize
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
	countsLoss := (p.loss.lost > 0 || p.s.lead != nil && p.s.lead.lossy()) && now-r.at < lossTrainTime // it shows only in many packets
	if r.round < plainRounds+trainRounds && (!limit || countsLoss) {
		return false
	}
	sample := ProbeSize / noise.Seconds()
	switch {
	case limit && p.lossy() && (p.loss.ratio()*ProbeSize/packetSize > 0.25 || (took[1]-took[0]).Seconds() > revealTime/2):
		// The others have probably waited for a retransmission, which goodput allows for.
		sample = ProbeSize / (took[0] - base).Seconds()
	case limit: // the median, as the first of them may have used the rest of a shaper's burst
		sample = ProbeSize / (took[1] - base).Seconds()
	}
	// Data suffers if an improvement is not real.
	if rate.limit && sample > rate.value*3/2 && r.round < 2*trainRounds && now-r.at < 2*lossTrainTime {
		return false
	}
	p.applyTrain(now, sample, limit)
	return true
}

// applyTrain records the rate that a train has measured. limit says that it is the path's capacity.
func (p *Path) applyTrain(now time.Duration, sample float64, limit bool) {
	r, rate := &p.probe, &p.rate
	// A shaper lets probes pass quickly that come more slowly than its rate, as they do on a long path, or that fit its burst.
	pace := float64((r.round-plainRounds)*ProbeSize) / max(now-r.at, 1).Seconds()
	if step := rate.value * 3 / 2; rate.limit && sample > step && (pace < step || r.round < 2*trainRounds) {
		sample, limit = step, true
	} else if rate.limit && p.lossy() && sample > max(step, pace*3/2) { // each stall refills the shaper
		sample, limit = max(step, pace*3/2), true
	}
	p.evidence.addTrain(min(pace, sample), sample, limit)
	switch {
	case p.lossy() || limit && (sample >= rate.value*3/2 || sample < rate.value*2/3):
		r.calm = 0
	case limit:
		r.calm = min(r.calm+1, limitedCalm)
	default:
		r.calm = min(r.calm+1, maxCalm)
	}
	if rate.limit, rate.at = limit, now; limit || sample >= rate.value {
		rate.value, rate.probed, rate.averaged = sample, true, 0
	}
}
