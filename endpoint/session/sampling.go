package session

import (
	"math"
	"time"

	"railyard/wire"
)

// sampling is what a generation keeps between measurements for the scheduler.
type sampling struct {
	probe    uint64        // the ping of the probe in flight; 0: none
	paddedAt time.Duration // when a probe last occupied the path, in either direction
	// The transport's totals, and liveness.answered, at the last Transmitted.
	sent, lost uint32
	answered   time.Duration
}

// measure reports an acknowledgement to the scheduler. inFlight and bulk are the values before it.
func (g *Generation) measure(inFlight uint64, bulk int) {
	if g.fenced {
		return
	}
	l, ackDelay := g.lane, g.s.cfg.AckDelay
	if bulk >= g.s.cfg.MinChunk {
		ackDelay = 0
	}
	before := l.path.Rate()
	l.path.Acked(g.s.now, inFlight-g.out.inFlight, inFlight, ackDelay)
	if rate := l.path.Rate(); rate != before {
		l.Rate = rate
	}
}

// Transmitted takes the connection's totals of packets sent and lost, which may wrap around.
func (g *Generation) Transmitted(now time.Duration, sent, lost uint32) {
	m := &g.sampling
	if !g.Usable() || g.health.answered == m.answered { // retransmissions into a dead link say nothing about loss
		return
	}
	more := uint32(max(int32(lost-m.lost), 0)) // the total falls when a retransmission turns out to be spurious
	g.lane.path.Transmitted(now, uint64(sent-m.sent), uint64(more))
	m.sent, m.lost, m.answered = sent, m.lost+more, g.health.answered
}

// appendProbe writes the padding of a probe and asks for the ping behind it. Padding is grants of nothing, which every release ignores.
func (g *Generation) appendProbe(now time.Duration) {
	tx := &g.tx
	if size, from := g.lane.path.SendProbe(now), len(tx.scratch); size > 0 {
		tx.scratch = (&wire.Credit{}).Append(tx.scratch)
		g.seal(from)
		for frame := tx.scratch[from:]; len(tx.scratch)-from < size; {
			tx.scratch = append(tx.scratch, frame...)
		}
	}
	g.ctl.beatAsk, g.sampling.probe = true, g.health.pingSeq+1
}

// pinged reports the answer to a ping to the scheduler. p is the ping, if it is still remembered.
func (g *Generation) pinged(p ping, f wire.Beat) {
	l, m, now := g.lane, &g.sampling, g.s.now
	if g.fenced {
		return
	}
	held := time.Duration(min(f.Held, uint64(now-p.at)))
	if l.path.Probing() {
		m.paddedAt = now
	} else if p.seq == f.Echo {
		load := max(p.inFlight, l.BytesIn-p.bytesIn)
		if m.paddedAt > p.at {
			load = math.MaxUint64
		}
		l.roundTrip(now - p.at - held)
		l.path.Pinged(now-p.at-held, load)
	}
	if m.probe != 0 && f.Echo >= m.probe {
		m.probe = 0
		l.path.ProbeAnswered(now, held)
		if l.Rate = l.path.Rate(); l.path.ProbeDue() {
			g.s.wakeInline(g, g.out.drained())
		}
	}
	g.s.steer()
}
