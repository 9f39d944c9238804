package sched

import (
	"math"
	"slices"
	"time"
)

// An Ack is late if it takes lateFactor times as long as the path's round trip and rate explain.
const lateFactor = 2

// lateness averages by how much a path's recent flights of data have been late. A NIC that keeps pausing has its full rate in between, so
// only this shows that a transfer which has a part on it is likely to end later.
type lateness struct {
	flights, seconds float64
	// alone is the part of seconds after which no other carrier had work. While they have, a pause only lowers the rate.
	alone float64
}

// perFlight falls to nothing while a path gets no data, so that it is tried again.
func (l *lateness) perFlight(seconds float64) float64 { return seconds / (l.flights + 1) }

func (l *lateness) fade(keep float64) {
	*l = lateness{l.flights * keep, l.seconds * keep, l.alone * keep}
}

// sampleLateness records an Ack of n of inFlight bytes that has come so long after the previous one, or after the first of them was sent.
// That of a small frame may have waited for a reply, a path that has never been timed cannot be late, and TCP's timeouts count as risk.
func (p *Path) sampleLateness(n, inFlight uint64, took, ackDelay time.Duration) {
	if n < timedBytes || p.transit.most == 0 || took.Seconds() >= timeout {
		return
	}
	p.late.flights += float64(n) / float64(inFlight)
	expected := (p.rtt.value + ackDelay + rttNoise).Seconds() + float64(n)*max(p.perByte, p.transit.most)
	if took.Seconds() <= lateFactor*expected {
		return
	}
	p.late.seconds += took.Seconds() - expected
	if !slices.ContainsFunc(p.s.carriers, func(q *Path) bool { return q != p && q.backlog() >= timedBytes }) {
		p.late.alone += took.Seconds() - expected
	}
}

// DropLate makes the carriers take nothing whose lateness would cost so many bytes more time than their rate saves, the latest first.
func DropLate(carriers []Outlook, bytes float64) {
	for {
		var worst *Outlook
		rate, count := 0.0, 0
		for i := range carriers {
			if o := &carriers[i]; !math.IsInf(o.Start, 1) {
				rate, count = rate+o.Rate, count+1
				if worst == nil || o.Late > worst.Late {
					worst = o
				}
			}
		}
		if count < 2 || worst.Late == 0 || worst.Late <= bytes/(rate-worst.Rate)-bytes/rate {
			return
		}
		worst.Start = math.Inf(1)
	}
}
