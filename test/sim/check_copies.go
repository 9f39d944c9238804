package main

import (
	"time"

	"railyard/internal/feature"
)

// delayCheck verifies that a message did not wait for the failure detector (rule 31). Right after the first handshake, the rails
// are still joining and have no round-trip time.
func (m *messageCheck) delayCheck(x *sentMessage, target string) {
	const warmUp = 50 * time.Millisecond
	e, w := m.e, m.e.w
	if w.opt.MaxStall == 0 || w.now-x.at <= w.opt.MaxStall || !e.s.Has(feature.Copies) {
		return
	}
	for _, p := range e.pair.paths {
		if at := max(p.dir[0].blockedAt, p.dir[1].blockedAt); at != 0 && e.node.at(at) < e.agreedAt+warmUp {
			return
		}
	}
	w.violate("%s: message %d to %s took %s beside a healthy rail; that may last %s", e, x.seq, target, w.now-x.at, w.opt.MaxStall)
}

// oneCut is a quiet world with small messages, in which one rail falls silent once.
func (o *Options) oneCut() {
	o.lanes(2)
	o.Nodes, o.Ending, o.BothDial, o.LanesLost, o.JoinCut, o.JoinHole, o.BadMemory = 2, Peace, false, false, 0, 0, 0
	o.MinDelay, o.MaxDelay, o.Jitter, o.Turn = 5*time.Microsecond, 500*time.Microsecond, 20*time.Microsecond, 50*time.Microsecond
	o.MinRate, o.MaxRate, o.MinBuffer, o.MaxBuffer, o.Session.Window = 2e7, 2e8, 64<<10, 256<<10, 16<<20
	o.Load.Messages, o.Load.Large, o.Load.Puts, o.Load.Gets, o.Load.Tiny = 10, 0, 0, 0, true
	o.often(2*time.Millisecond, 2)
	o.Faults = Faults{Hole: 300 * time.Millisecond, OneWay: 300 * time.Millisecond, HoleFor: time.Second}
	o.Length, o.MaxFaults, o.MaxStall = 700*time.Millisecond, 1, 40*time.Millisecond
}

// copies makes originals race with their copies, beside flushes, failures and sessions that end.
func (o *Options) copies() {
	o.lanes(2)
	o.turns()
	o.Turn, o.Preempted, o.Nodes, o.Gone = 100*time.Microsecond, 0.15, 2, 0
	o.Load.Messages, o.Load.Large, o.Load.Puts, o.Load.Gets, o.Load.Flushes = 60, min(o.Load.Large, 1), 0, 0, 30
	o.Load.Tiny, o.Session.MaxMessage = true, 64<<10
	o.often(8*time.Millisecond, 3)
	o.Faults = Faults{Stuck: 40 * time.Millisecond, OneWay: 60 * time.Millisecond, HoleFor: 50 * time.Millisecond,
		Broken: 150 * time.Millisecond, Bug: 200 * time.Millisecond}
}
