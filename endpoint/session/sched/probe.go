package sched

import (
	"cmp"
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
	// trainTime ends a train early, or it would occupy a slow path. Data that has queued for as long counts as one train.
	trainTime = 250 * time.Millisecond
	// A path with less backlog than idleBacklog counts as idle, because that little hardly delays a probe.
	idleBacklog = ProbeSize / 8
	// Below nearRoundTrip, a low rate matters to requests that never build a queue, so even a busy path gets one train.
	nearRoundTrip = 3 * resolution

	// An idle path is probed at most every refreshEvery, with at most 1/refreshPart of what this end sends and of its own rate. The pause
	// doubles, up to maxCalm times, with each train that finds it as good as the lead. One that is set aside is probed every retryEvery,
	// however light that traffic is.
	refreshEvery = time.Second
	refreshPart  = 8
	maxCalm      = 5
	retryEvery   = 4 * time.Second
	// A path that is idle for one session carries the data of others. So a node's busy sessions divide that part, up to maxSharers.
	maxSharers = 16
	// maxRatePause bounds the pause that a path's own rate imposes, or the slowest paths would be the last to be measured again.
	maxRatePause = retryEvery / 2
	// standbyEvery is how often a standby is probed while the active paths are slow or lossy, and a degraded path while there is no
	// traffic.
	standbyEvery = time.Minute
)

// prober measures a path that application data does not. Its rate is only a guess, which data then tests (see Path.Finish).
type prober struct {
	running bool
	waiting bool // for an answer
	calm    int  // trains in a row that have found nothing wrong
	round   int
	sentAt  time.Duration
	firstAt time.Duration         // when the first train is due; 0: it is not wanted yet
	base    time.Duration         // the quickest plain round
	recent  [proofs]time.Duration // the latest full-size rounds, of which a train has at least as many
	ahead   uint64                // bytes that the latest probe has followed
	crossed uint64                // bytes of the peer's data during the train

	// At the start of the last train, or the end of the last sample of data.
	at                   time.Duration
	traffic, sent, acked uint64
}

// refresh starts a train if one is due.
func (p *Path) refresh(now time.Duration) {
	if !p.probe.running && p.needsTrain(now) {
		p.probe = prober{running: true, at: now, calm: p.probe.calm, traffic: p.s.traffic, sent: p.s.sent, acked: p.acked}
	}
}

// needsTrain reports whether the path must prove itself, needs its first train, or is idle and has not been measured for too long.
func (p *Path) needsTrain(now time.Duration) bool {
	if p.trial.unproven {
		return now >= p.trial.probeAt()
	}
	if p.Use >= Draining {
		return false
	}
	idle := p.backlog() < idleBacklog
	if p.needsFirstTrain(idle) {
		return p.hasTurn(now)
	}
	if !idle {
		return false
	}
	age := now - p.probe.at
	mayBeRepaired := p.degraded.holds && age >= standbyEvery
	hadTraffic := p.s.traffic != p.probe.traffic
	return p.proving() || mayBeRepaired || hadTraffic && p.stale(age)
}

// needsFirstTrain reports whether the path is near, competes with another, and has had no train on this connection.
func (p *Path) needsFirstTrain(idle bool) bool {
	unmeasured := p.probe.round == 0 && (idle || !p.rate.limit)
	competes := p.rival && p.s.rivals > 1
	affordable := uint64(refreshPart * proofs * ProbeSize)
	if p.speedsKnown() { // the choice of a home does not wait for it
		affordable *= p.s.sharers()
	}
	return unmeasured && competes && p.s.sent >= affordable && p.rtt.value < nearRoundTrip
}

// hasTurn reports whether the first train may start. Sessions that began together would otherwise measure each other's probes.
func (p *Path) hasTurn(now time.Duration) bool {
	r := &p.probe
	if r.firstAt == 0 {
		r.firstAt = now + time.Duration(p.s.turn*(plainRounds+trainRounds))*p.rtt.value
	}
	if now < r.firstAt {
		p.s.reviewBy(r.firstAt)
	}
	return now >= r.firstAt
}

func (s *Scheduler) sharers() uint64 { return uint64(min(max(s.busy, 1), maxSharers)) }

// stale reports whether the session's traffic may gain from a train on this idle path, age after its last measurement.
func (p *Path) stale(age time.Duration) bool {
	r, s := &p.probe, p.s
	if !p.rival {
		return p.Use == Standby && s.wantsStandby(p, age)
	}
	// Requests would wait for a train's retransmissions. A path that is lossy anyway needs the train to be judged.
	if p == s.home && r.at != 0 && p.loss.lost > 0 && !p.lossy() {
		return false
	}
	budget, pause := refreshPart*max(r.round-plainRounds, proofs)*ProbeSize, refreshEvery<<r.calm
	if p.rate.limit {
		pause = max(pause, scale(time.Second, min(float64(budget)/p.rate.value, maxRatePause.Seconds())))
	}
	refresh := age >= pause && s.sent-r.sent >= uint64(budget*(s.rivals-1))*s.sharers()
	retry := !p.carries && p.Stall == Answering && age >= retryEvery // a stalled path only awaits the answer to a roll call
	return s.rivals > 1 && (refresh || retry)
}

// wantsStandby reports whether an idle standby must be measured, because it might take over from all carriers together. It may be
// metered, so it is probed rarely unless its last result says that it would.
func (s *Scheduler) wantsStandby(p *Path, age time.Duration) bool {
	lead, all := s.lead, 0.0
	for _, q := range s.carriers {
		all += q.known()
	}
	slow := lead.rate.limit && all*standbyFactor < probeLimit
	promising := all*standbyFactor < p.known()
	due := p.probe.at == 0 || age >= standbyEvery || promising && age >= refreshEvery
	return due && (slow || lead.lossy())
}

// ProbeDue reports whether the path has a probe to send.
func (p *Path) ProbeDue() bool { return p.probe.running && !p.probe.waiting }

// Probing reports whether a full-size probe is in flight.
func (p *Path) Probing() bool { return p.probe.waiting && p.probe.round >= plainRounds }

// SendProbe records that the due probe goes out, and returns the bytes of padding that must precede its ping.
func (p *Path) SendProbe(now time.Duration) int {
	p.probe.waiting, p.probe.sentAt, p.probe.ahead = true, now, p.backlog()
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
	if p.Use >= Draining && !t.unproven { // its NIC may be about to be unplugged
		r.running = false
		return
	}
	r.round++
	if r.round <= plainRounds {
		r.base = min(cmp.Or(r.base, took), took)
		return
	}
	r.recent[r.round%len(r.recent)] = took
	base, noise := p.rtt.value, p.rtt.value/jitterPart
	if r.crossed > lightLoad { // the answers queue behind the peer's data
		base, noise = r.base, r.base
	}
	p.sampleTransit(ProbeSize, max(took-base, noise), noise+(took-base)*time.Duration(r.ahead)/time.Duration(ProbeSize+r.ahead))
	t.passed, t.stuck, p.delivered = t.passed+1, 0, p.delivered+ProbeSize
	if r.round < plainRounds+proofs {
		return
	}
	r.running = !p.concludeTrain(now, base, noise+resolution)
	if t.unproven {
		t.unproven, t.rampAt = false, max(now, t.joinedAt+t.wait, 1)
	}
}

// concludeTrain reports whether the train is over, and if so updates the rate. A probe without padding would take base, give or take noise.
func (p *Path) concludeTrain(now, base, noise time.Duration) bool {
	r, rate := &p.probe, &p.rate
	dataTookOver := p.acked-r.acked+p.backlog() >= ProbeSize
	nothingToSchedule := rate.value == 0 && p.trial.unproven && p.s.traffic == r.traffic
	if dataTookOver || nothingToSchedule {
		return true
	}
	took := r.recent
	slices.Sort(took[:])
	limit, capacity := took[0]-base > noise, 0.0
	switch {
	case limit && p.lossy(): // the others have probably waited for a retransmission, which goodput allows for
		capacity = ProbeSize / (took[0] - base).Seconds()
	case limit: // the median, as the first of them may have used the rest of a shaper's burst
		capacity = ProbeSize / (median(took[:]) - base).Seconds()
	}
	sample := cmp.Or(capacity, ProbeSize/noise.Seconds())
	// An improvement must outlast a shaper's burst, which a slow train cannot use up. Loss shows only in many packets.
	improves := !limit || rate.limit && sample > rate.value*clearGain
	if r.round < plainRounds+trainRounds && now-r.at < trainTime && (improves || p.loss.lost > 0) {
		return false
	}
	pace := float64((r.round-plainRounds)*ProbeSize) / max(now-r.at, 1).Seconds()
	p.evidence.shown = max(p.evidence.shown, min(pace, sample))
	p.evidence.probed = true
	p.evidence.addLimit(capacity)
	rate.limit, rate.previous = limit, rate.value
	if limit || sample >= rate.value {
		rate.value, rate.probed = sample, true
	}
	r.calm = min(r.calm+1, maxCalm)
	slowerThanLead := limit && p.s.lead != nil && rateError*sample < p.s.lead.rate.value
	if p.lossy() || slowerThanLead {
		r.calm = 0
	}
	return true
}
