package session

import (
	"time"

	"railyard/wire"
)

// control is state to be said on a generation: one of the two. It is encoded when it is written, so that it says what is true
// then, and it takes no slot of any bounded queue.
type control struct {
	retired *Generation // our final count of that generation
	cancel  *cancel
	verdict *wire.Verdict
	mapped  *wire.Mapped
	ask     *remote
	stale   *wire.Retired // answer about a generation that we do not have
	bye     bool
}

// sendControl queues c on the generation unless it waits there already.
func (g *Generation) sendControl(c control) {
	if g.fenced {
		return
	}
	for _, have := range g.ctl.todo {
		if have == c {
			return
		}
	}
	g.ctl.todo = append(g.ctl.todo, c)
	g.s.wake(g)
}

// broadcast queues c on every live lane.
func (s *Session) broadcast(c control) {
	for _, l := range s.lanes {
		if l != nil && l.current != nil {
			l.current.sendControl(c)
		}
	}
}

// repeatUnanswered queues everything that is unanswered on a generation that has just been attached.
func (s *Session) repeatUnanswered(g *Generation) {
	for _, l := range s.lanes {
		if l == nil {
			continue
		}
		for _, old := range l.gens {
			if old.quiet {
				g.sendControl(control{retired: old})
			}
		}
	}
	for _, c := range s.origin.cancels {
		g.sendControl(control{cancel: c})
	}
	if s.bye {
		g.sendControl(control{bye: true})
	}
}

// resend says again what is unanswered and due.
func (s *Session) resend(now time.Duration) {
	for _, l := range s.lanes {
		if l == nil {
			continue
		}
		for _, g := range l.gens {
			if g.end.retireAt != 0 && g.end.retireAt <= now {
				g.end.retireAt = now + s.cfg.ResendEvery
				s.broadcast(control{retired: g})
			}
		}
	}
	for _, c := range s.origin.cancels {
		if c.at <= now {
			c.every = min(2*c.every, time.Second)
			c.at = now + c.every
			s.broadcast(control{cancel: c})
		}
	}
}

// addControl plans the uncounted frames.
func (f *filler) addControl(now time.Duration) {
	g := f.g
	at := len(g.tx.scratch)
	for len(g.ctl.todo) > 0 && !f.full() {
		c, from := g.ctl.todo[0], len(g.tx.scratch)
		g.ctl.todo = g.ctl.todo[:copy(g.ctl.todo, g.ctl.todo[1:])]
		g.tx.scratch = g.appendControl(c, g.tx.scratch)
		g.seal(from)
	}
	if g.up && g.lane.path.ProbeDue() {
		g.appendProbe(now)
	}
	if from := len(g.tx.scratch); g.ctl.beatAsk || g.ctl.beatAnswer {
		g.tx.scratch = g.appendBeat(now, g.tx.scratch)
		g.seal(from)
	}
	other := len(g.tx.scratch) > at || g.queue.len() > 0
	if from := len(g.tx.scratch); g.acks.seenDue || (g.acks.applied != g.acks.ackSent && (g.acks.ackNow || other)) {
		g.tx.scratch = g.appendAck(g.tx.scratch)
		g.seal(from)
	}
	total := g.s.recv.consumed + g.s.cfg.Window
	if g.ctl.creditSent < g.s.recv.grantSent || (other && total-g.ctl.creditSent >= g.s.cfg.Window/64) {
		g.s.recv.grantSent = max(g.s.recv.grantSent, total)
		g.ctl.creditSent = g.s.recv.grantSent
		from := len(g.tx.scratch)
		g.tx.scratch = (&wire.Credit{Granted: g.ctl.creditSent}).Append(g.tx.scratch)
		g.seal(from)
	}
	if n := len(g.tx.scratch) - at; n > 0 {
		f.entry(&planned{size: n, ctl: true})
	}
}

func (g *Generation) appendControl(c control, b []byte) []byte {
	s := g.s
	switch {
	case c.retired != nil:
		if c.retired.end.settled && c.retired.end.peerHas { // forgotten meanwhile, and said so
			return b
		}
		f := c.retired.retired()
		return f.Append(b)
	case c.cancel != nil:
		for _, open := range s.origin.cancels {
			if open == c.cancel {
				return (&wire.Cancel{Op: c.cancel.id, Marks: c.cancel.marks}).Append(b)
			}
		}
		return b
	case c.verdict != nil:
		return c.verdict.Append(b)
	case c.ask != nil:
		return (&wire.Map{Ask: c.ask.ask, Region: c.ask.region, Token: c.ask.token}).Append(b)
	case c.mapped != nil:
		return c.mapped.Append(b)
	case c.stale != nil:
		return c.stale.Append(b)
	case c.bye:
		g.leaving = true
		bye := wire.Goodbye{}
		for _, l := range s.lanes {
			if l != nil && l.current != nil && !l.current.fenced && len(bye.Marks) < wire.MaxMarks {
				bye.Marks = append(bye.Marks, wire.Mark{Rail: l.ID, Generation: l.current.ID, Frame: l.current.plain()})
			}
		}
		return bye.Append(b)
	}
	return b
}

// plain is how many of the applied frames need no refusal beside the count: a Goodbye carries none (rule 2).
func (g *Generation) plain() uint64 {
	if len(g.acks.refusals) > 0 {
		return min(g.acks.applied, g.acks.refusals[0].Frame-1)
	}
	return g.acks.applied
}

func encodeRefusals(list []wire.Refusal) wire.Refusals {
	var r wire.Refusals
	for _, x := range list {
		r = r.Add(x)
	}
	return r
}

// SayGoodbye tells the peer that nothing more comes: after everything is acknowledged (Open), or with the final counts.
func (s *Session) SayGoodbye(now time.Duration) {
	s.now = now
	s.goodbye, s.bye = true, true
	s.broadcast(control{bye: true})
}

// Leave refuses new work from now on; what is open goes on.
func (s *Session) Leave() { s.goodbye = true }

// SaidGoodbye tells whether our goodbye has been handed to a socket.
func (s *Session) SaidGoodbye() bool {
	said := false
	for _, l := range s.lanes {
		if l == nil || l.current == nil || l.current.fenced {
			continue
		}
		g := l.current
		if g.leaving && len(g.tx.rest) == 0 && !g.tx.writing {
			said = true
		}
	}
	return said
}

// Beat sends a ping on the generation now.
func (s *Session) Beat(now time.Duration, g *Generation) {
	s.now = now
	if g.fenced {
		return
	}
	g.ctl.beatAsk = true
	s.wakeInline(g, g.out.drained())
}

// appendBeat encodes a ping, or the answer to one, or both in one frame.
func (g *Generation) appendBeat(now time.Duration, b []byte) []byte {
	f := wire.Beat{Seen: g.out.peerAck}
	if g.ctl.beatAsk {
		g.health.pingSeq++
		f.Seq = g.health.pingSeq
		g.health.pings[f.Seq%uint64(len(g.health.pings))] = ping{seq: f.Seq, at: now, inFlight: g.out.inFlight, bytesIn: g.lane.BytesIn}
		if g.health.oldest == 0 {
			g.health.oldest = now
		}
	}
	if g.ctl.beatAnswer {
		f.Echo, f.Held = g.health.echo, uint64(now-g.health.echoAt)
	}
	g.ctl.beatAsk, g.ctl.beatAnswer = false, false
	return f.Append(b)
}

// handleBeat hears a ping, an answer, or both.
func (g *Generation) handleBeat(now time.Duration, f wire.Beat) error {
	s := g.s
	g.acks.markSeen(f.Seen)
	if now-s.workAt > recentWork {
		s.pool = pools{}
		g.tx.shrink()
	}
	if f.Seq != 0 {
		g.health.echo, g.health.echoAt, g.ctl.beatAnswer = f.Seq, now, true
		s.wakeInline(g, g.out.drained())
	}
	if f.Echo == 0 {
		return nil
	}
	if f.Echo > g.health.pingSeq {
		return protocolError("reply to ping %d, but only %d were sent", f.Echo, g.health.pingSeq)
	}
	p := g.health.pings[f.Echo%uint64(len(g.health.pings))]
	if p.seq == f.Echo {
		g.health.answeredAt(p.at)
	}
	// The oldest unanswered ping is the one after the answered one, if it is still remembered.
	g.health.oldest = 0
	for q := f.Echo + 1; q <= g.health.pingSeq; q++ {
		if p := g.health.pings[q%uint64(len(g.health.pings))]; p.seq == q {
			g.health.oldest = p.at
			break
		}
	}
	g.pinged(p, f)
	s.findWitnesses()
	return nil
}

func (l *liveness) answeredAt(sent time.Duration) { l.answered = max(l.answered, sent) }

// roundTrip smooths the lane's round trip and jitter (as TCP does).
func (l *Lane) roundTrip(rtt time.Duration) {
	if rtt < 0 {
		return
	}
	if l.RoundTrip == 0 {
		l.RoundTrip, l.Jitter, l.MinRoundTrip = rtt, rtt/2, rtt
		return
	}
	diff := l.RoundTrip - rtt
	if diff < 0 {
		diff = -diff
	}
	l.Jitter += (diff - l.Jitter) / 4
	l.RoundTrip += (rtt - l.RoundTrip) / 8
	l.MinRoundTrip = min(l.MinRoundTrip, rtt)
}

// Vitals is what a health machine judges a generation by; times are of the same clock as `now`.
type Vitals struct {
	Heard, Answered, OldestPing, Asked time.Duration
	AckedBytes, InFlight               uint64
	RoundTrip, Jitter                  time.Duration
	Busy                               bool
	// Probing is set while a full-size probe is in flight and no data is.
	Probing bool
}

// recentWork is how long after the last message or operation there still counts as work: whoever looks once a second sees it.
const recentWork = 1200 * time.Millisecond

// Vitals of a generation, as of the session's latest call.
func (g *Generation) Vitals() Vitals {
	return Vitals{
		Heard: g.health.heard, Answered: g.health.answered, OldestPing: g.health.oldest, Asked: g.health.echoAt,
		AckedBytes: g.out.ackedBytes, InFlight: g.out.inFlight,
		RoundTrip: g.lane.RoundTrip, Jitter: g.lane.Jitter, Probing: g.lane.path.Probing() && g.out.inFlight == 0,
		Busy: g.s.origin.ops.len() > 0 || g.out.inFlight > 0 || len(g.s.recv.assemblies) > 0 ||
			(g.s.workAt > 0 && g.s.now-g.s.workAt < recentWork),
	}
}
