package replica

import (
	"fmt"
	"slices"
	"time"
)

// A member whose disk has failed steps aside: it ends its time as primary, releases its lease and takes no part in elections, so that the
// others treat it as down. It does so only if they can carry on without it. Nothing else changes. Its stalled writes are still a valid
// continuation of its own log, and if they land later, the next primary resyncs them away like any other unacknowledged tail.

const (
	slowFactor   = 3    // a primary's disk is slow if it takes this many times as long as a majority of the other disks
	maxSlowdowns = 6    // doublings of the time for which it must be slow
	forgetSlow   = 1000 // in units of Settings.DiskTimeout: without a slowdown for this long, the doubling starts over

	// Only a primary reads, so a disk looks well as soon as its member has stepped aside. It counts as delayed for this many times
	// Settings.DiskTimeout: if all disks are that slow, the next primary stays and finishes the reads.
	slowReadsHold = 4
)

// diskHealth is what a member knows of its own disk.
type diskHealth struct {
	fault      string // why the disk counts as failed; empty if it does not
	faultSince time.Duration
	delayed    bool // it has lately used half of its deadline, so it would be no better than a failed one
	aside      bool

	lastError    string // or slowdown
	errorUntil   time.Duration
	delayedUntil time.Duration
	slowdowns    int
	slowAt       time.Duration
}

// diskReported updates the state of the disk, and steps aside if that helps.
func (m *Member) diskReported(r DiskReport) {
	d, limit := &m.disk, m.set.DiskTimeout
	if limit == 0 {
		return
	}
	before := *d
	if r.Err != "" {
		d.lastError, d.errorUntil = r.Err, m.now+limit/2
	}
	if r.SlowReads && r.Delay <= limit {
		d.lastError, d.errorUntil, d.delayedUntil = "its reads are too slow", m.now+limit/2, m.now+slowReadsHold*limit
	}
	switch {
	case m.now < d.errorUntil:
		d.fault = d.lastError
	case r.Delay > limit:
		d.fault = fmt.Sprintf("it has not completed an operation within %v", limit)
	default:
		d.fault = ""
	}
	if before.fault == "" {
		d.faultSince = m.now
	}
	if r.Err != "" || r.Delay > limit/2 {
		d.delayedUntil = max(d.delayedUntil, m.now+limit)
	}
	d.delayed = m.now < d.delayedUntil
	if d.fault != before.fault || d.delayed != before.delayed {
		m.announce()
	}
	if d.aside = d.fault != "" && m.othersSuffice() && !m.holdsOnlyCopy(); d.aside {
		m.stepDown()
	}
}

// HealthyDisk reports whether the sender's disk works, and keeps well within its deadline.
func (h *Hello) HealthyDisk() bool { return h.DiskFault == "" && !h.DiskDelayed }

// othersSuffice reports whether the members with healthy disks can elect a primary and form a quorum without this one.
func (m *Member) othersSuffice() bool {
	healthy, missing, successor := 0, len(m.roster.InSync), false
	for _, h := range m.Admitted() {
		if !h.HealthyDisk() || !slices.Contains(m.roster.Members, h.Name) {
			continue
		}
		healthy++
		if m.roster.Has(h.Name) && h.Vouches {
			missing--
			successor = successor || h.Whole
		}
	}
	return healthy >= m.roster.Quorum() && missing < m.roster.Quorum() && successor
}

// holdsOnlyCopy reports whether stepping down now would lose acknowledged writes that are about to reach a replica. Only LevelA has such.
func (m *Member) holdsOnlyCopy() bool {
	p := m.out
	if p == nil || p.phase != open || m.set.Level != LevelA || m.now-m.disk.faultSince > m.set.Stall {
		return false
	}
	return !slices.ContainsFunc(p.peers, func(x *peer) bool { return x.counts() && x.durable >= p.commit })
}

// latencySample compares the primary's disk with the others, one record at a time. A disk can be far slower than its peers and still
// meet its deadline, and every write waits for the primary's.
type latencySample struct {
	sequence      uint64 // the record that is being timed; 0: none
	began         time.Duration
	othersAt      time.Duration // when a majority had it without this member; 0: not yet
	window        time.Duration // start of the sums below
	own, others   time.Duration
	slowIntervals int // in a row
}

func (p *primary) beginSample(sequence uint64) {
	s := &p.sample
	if s.sequence != 0 || p.m.set.DiskTimeout == 0 {
		return
	}
	s.sequence, s.began, s.othersAt = sequence, p.m.now, 0
	if s.own == 0 {
		s.window = p.m.now
	}
}

// compareDisks finishes the sample once its record is on the own disk. The disk is slow if, in two intervals in a row, it was the only one
// behind for most of the time. The load of a primary may make any disk look slow, so each slowdown doubles the intervals needed.
func (p *primary) compareDisks() {
	m, s, d := p.m, &p.sample, &p.m.disk
	if s.sequence == 0 {
		return
	}
	if s.othersAt == 0 && p.peersWith(s.sequence) >= m.roster.Quorum() {
		s.othersAt = m.now
	}
	if m.durable < s.sequence {
		return
	}
	if s.othersAt == 0 {
		s.othersAt = m.now
	}
	s.sequence, s.own, s.others = 0, s.own+m.now-s.began, s.others+s.othersAt-s.began
	elapsed := m.now - s.window
	if elapsed < m.set.DiskTimeout/2 {
		return
	}
	if s.slowIntervals++; s.own < slowFactor*s.others || s.own-s.others < elapsed/2 {
		s.slowIntervals = 0
	}
	s.own, s.others = 0, 0
	if (m.now-d.slowAt)/forgetSlow > m.set.DiskTimeout {
		d.slowdowns = 0
	}
	if s.slowIntervals >= 2<<d.slowdowns {
		s.slowIntervals, d.slowdowns, d.slowAt = 0, min(d.slowdowns+1, maxSlowdowns), m.now
		d.lastError, d.errorUntil = "it is much slower than those of the other members", m.now+m.set.DiskTimeout
	}
}

// peersWith counts the in-sync peers that have a record on their disks.
func (p *primary) peersWith(sequence uint64) (n int) {
	for _, x := range p.peers {
		if x.durable >= sequence && x.counts() {
			n++
		}
	}
	return n
}
