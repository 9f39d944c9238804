package sched

import (
	"math"
	"slices"
	"time"
)

const (
	// A path is degraded if another delivers degradedFactor chunks before it delivers one. Leaving it out for being slow thus costs at
	// most a sixteenth of the throughput.
	degradedFactor = 16
	// standbyFactor is how many times the rate of all active paths a standby must offer, if those are not degraded.
	standbyFactor = 4
	// A chunk is chunkTime of the better path's rate, and at least sampleBytes.
	chunkTime = 0.01
	// patience is how long a judgment must differ before it changes. A hiccup of either host is shorter.
	patience = time.Second
	// proofBytes is what a path must deliver before a drain relies on it: enough packets to reveal a few percent of loss.
	proofBytes = 16 * ProbeSize
	// While a judgment holds, recoveryMargin scales the factors by which a path must lose, so that one near them does not flap.
	recoveryMargin = 0.5
	// From blamedStall on, which is 1 % of loss, operators are told that loss causes a shortfall. Less comes with any full link.
	blamedStall = timeout / 4
	// Data is stuck if another carrier would have delivered it overtakeFactor times: sending it again costs the connection.
	overtakeFactor = 4
	// That carrier's oldest data must be progressFactor times younger, because a paused host holds up all paths alike.
	progressFactor = 2
)

// judgment is a condition with hysteresis.
type judgment struct {
	holds bool
	since time.Duration // when the evidence began to differ; 0: it agrees
}

func (j *judgment) update(now time.Duration, evidence bool) {
	switch {
	case evidence == j.holds:
		j.since = 0
	case j.since == 0:
		j.since = max(now, 1)
	case now-j.since >= patience:
		*j = judgment{holds: evidence}
	}
}

// suspected reports whether the condition holds, or is about to.
func (j *judgment) suspected() bool { return j.holds || j.since != 0 }

// margin returns the scale of the factors by which a path must lose.
func (j *judgment) margin() float64 {
	if j.holds {
		return recoveryMargin
	}
	return 1
}

// outclasses reports whether q would deliver many chunks before p delivers one, stalls included, and is not slower in the long run.
// Every doubt is in favor of p. A rate that probes cannot measure is no evidence against it, because nothing would show its recovery.
func outclasses(q, p *Path, j *judgment) (Shortfall, bool) {
	capacity := min(p.evidence.ceiling(), probeLimit)
	theirs := min(q.goodput(capacity), max(q.evidence.shown, capacity))
	lossless := theirs
	if capacity < probeLimit/rateError && p.rate.limit {
		lossless = capacity
	}
	ours := max(p.goodput(capacity), p.lossyRate(lossless))
	chunk, farther := max(theirs*chunkTime, sampleBytes), max(q.rtt.value-p.rtt.value, 0).Seconds()
	one, many := chunk/ours+p.stall(), j.margin()*degradedFactor*chunk/theirs+q.stall()+farther
	why := Shortfall{Better: q.ID, Rate: ours, BetterRate: theirs, Loss: p.loss.ratio(), Lossy: p.stall() > blamedStall}
	return why, many < one && theirs*tolerance >= ours*j.margin()
}

// credible reports whether the path is a standard for others: it works, and has shown what it delivers. A drained one is trusted without
// that, as it gets no chance.
func (p *Path) credible() bool {
	measured := p.Use < Draining && p.delivered >= proofs*ProbeSize
	return p.Up && !p.trial.unproven && (measured || p.Use == Draining)
}

// judge decides which paths are degraded, by comparing each with the best. One that is down keeps its judgment.
func (s *Scheduler) judge(now time.Duration) {
	var best *Path
	least := math.Inf(1)
	for _, q := range s.paths {
		if t := degradedFactor*sampleBytes/q.known() + q.stall(); q.credible() && t < least {
			best, least = q, t
		}
	}
	for _, p := range s.paths {
		if !p.Up || p.Use == Unused {
			continue
		}
		q, outclassed := best, false
		if p.degraded.holds && (q == nil || q == p) { // the failure of the better path is no recovery of this one
			q = p.standard
		}
		if q != nil && q != p {
			var why Shortfall
			why, outclassed = outclasses(q, p, &p.degraded)
			if outclassed {
				p.shortfall, p.standard = why, q
			}
		}
		p.degraded.update(now, outclassed)
	}
}

// stuck reports whether a carrier would have delivered p's backlog several times while p has been at it.
func (p *Path) stuck(now time.Duration) bool {
	age := now - p.markedAt
	return p.acked < p.mark && age >= patience && slices.ContainsFunc(p.s.carriers, func(q *Path) bool {
		works := q.acked >= q.mark || now-q.markedAt < age/progressFactor
		takes := q.rtt.typical.Seconds() + float64(p.backlog())*q.perByte
		return works && takes*overtakeFactor+q.stall() < age.Seconds()
	})
}

// known returns the rate that the path is expected to deliver, without the benefit of any other path's.
func (p *Path) known() float64 { return p.goodput(probeLimit) }

// setAside removes the degraded carriers that would need longer for a sample of data than the lead for the whole load. Any other keeps
// taking data, however few, and so shows a repair at once.
func (s *Scheduler) setAside() {
	load := s.lead.delay + s.demand.peak*min(s.lead.perByte, 1/s.lead.outbound) // one retransmission on the lead must not bring them back
	s.carriers = slices.DeleteFunc(s.carriers, func(p *Path) bool {
		sample := p.delay + sampleBytes*p.perByte
		if !p.carries {
			sample *= clearGain // a load near the limit must not move it in and out
		}
		return p != s.lead && p.degraded.holds && sample > load
	})
}

// judgeTakeover decides whether standby paths carry data beside the active ones.
func (s *Scheduler) judgeTakeover(now time.Duration) {
	works := func(p *Path) bool { return p.Up && p.Use == Active && !p.trial.unproven }
	if !slices.ContainsFunc(s.paths, works) {
		return
	}
	s.takeover.update(now, slices.ContainsFunc(s.paths, func(q *Path) bool {
		if q.Use != Standby || !q.credible() {
			return false
		}
		share, outclassed := 0.0, true
		for _, p := range s.paths {
			if works(p) {
				why, yes := outclasses(q, p, &s.takeover)
				share, outclassed = share+why.Rate/why.BetterRate, outclassed && yes
				if !p.degraded.suspected() && !s.takeover.holds {
					p.shortfall = why
				}
			}
		}
		return outclassed || share*standbyFactor*s.takeover.margin() < 1
	}))
}

// standsIn reports whether the path is a standby that has taken over from active paths that work, but deliver too little.
func (p *Path) standsIn() bool {
	return p.Use == Standby && p.s.takeover.holds && p.Up && !p.trial.unproven
}

// noteDrains makes the other paths prove themselves when a drain begins. They may have been idle for days.
func (s *Scheduler) noteDrains() {
	began, some := false, false
	for _, p := range s.paths {
		draining := p.Use == Draining
		began, some, p.draining = began || draining && !p.draining, some || draining, draining
	}
	for _, p := range s.paths {
		if !some || p.Use >= Draining {
			p.provenAt = 0
		} else if began {
			p.provenAt = p.delivered + proofBytes
		}
	}
}

// proving reports whether a drain has begun, and the path has not yet delivered enough since then to be judged.
func (p *Path) proving() bool { return p.delivered < p.provenAt }
