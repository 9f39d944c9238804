package session

import (
	"time"

	"railyard/endpoint/session/share"
	"railyard/wire"
	"railyard/wire/feature"
)

// UseHost makes the session share the node's NICs with the other sessions that use host. It precedes the first lane.
func (s *Session) UseHost(host *share.Host) { s.host = host }

// clearings are the latest results of share.Meter.AddForeground that the session has acted on.
type clearings struct{ out, in uint32 }

// noteOut reports whether the result is new.
func (c *clearings) noteOut(n uint32) bool {
	before := c.out
	c.out = n
	return n != before
}

func (c *clearings) noteIn(n uint32) bool {
	before := c.in
	c.in = n
	return n != before
}

// yielding reports a connection's traffic to the node's meters (share.Meter), and pauses its background chunks when they or the peer's
// meter ask for that. Ours count when they are acknowledged, and the peer's when we acknowledge them.
//
// Invariant: once an Ack has asked the peer to pause, in.checkAt is set or another Ack is due.
type yielding struct {
	out, in   metered
	arrived   int           // bytes of the peer's background chunks since our latest Ack
	peerPause bool          // the peer's latest Ack has asked us to pause
	resumedAt time.Duration // when the latest pause of our chunks ended
}

// metered is one direction of a connection.
type metered struct {
	uncounted int // foreground bytes that the meter has yet to get, so that small frames touch no shared memory
	ticket    share.Ticket
	checkAt   time.Duration // when the meter is asked again; 0: it wants no pause
}

// addForeground reports whether it has passed the bytes on, and if so returns the result of share.Meter.AddForeground.
func (m *metered) addForeground(meter *share.Meter, bytes int) (clearings uint32, counted bool) {
	if m.uncounted += bytes; m.uncounted < inlineOp {
		return 0, false
	}
	clearings, m.uncounted = meter.AddForeground(m.uncounted), 0
	return clearings, true
}

func (m *metered) addBackground(s *Session, meter *share.Meter, bytes int) {
	m.checkAt = 0
	if pause := meter.AddBackground(s.now, bytes, &m.ticket); pause > 0 {
		m.checkAt = s.now + pause
		s.fx.noteDeadline()
	}
}

func (m *metered) due(now time.Duration) bool { return m.checkAt != 0 && m.checkAt <= now }

// paused reports whether our background chunks must wait.
func (y *yielding) paused() bool { return y.out.checkAt != 0 || y.peerPause }

// active reports whether the chunks of either end wait, so that an operation may stand still although the connection works.
func (y *yielding) active() bool { return y.paused() || y.in.checkAt != 0 }

// recent reports whether further pauses are likely. They take effect only once what is in flight has arrived.
func (y *yielding) recent(g *Generation) bool {
	return y.resumedAt != 0 && g.s.now-y.resumedAt <= windowTime+2*g.lane.MinRoundTrip
}

func (y *yielding) deadline() time.Duration { return earliest(y.out.checkAt, y.in.checkAt) }

// acked counts the bytes that an Ack has covered, and the part of them that was in the background.
func (y *yielding) acked(g *Generation, bytes, background int) {
	s := g.s
	if s.host == nil {
		return
	}
	s.dealing.addTraffic(g, bytes)
	if n, counted := y.out.addForeground(&s.host.Out, bytes-background); counted && s.clearings.noteOut(n) {
		s.lanes.forgetLimits()
	}
	if background > 0 {
		y.updateOut(g, background)
	}
}

func (y *yielding) updateOut(g *Generation, bytes int) {
	was := y.paused()
	y.out.addBackground(g.s, &g.s.host.Out, bytes)
	y.wakeIfResumed(g, was)
}

// notePeerPause applies the flag of the peer's Ack.
func (y *yielding) notePeerPause(g *Generation, pause bool) {
	was := y.paused()
	y.peerPause = pause
	y.wakeIfResumed(g, was)
}

func (y *yielding) wakeIfResumed(g *Generation, wasPaused bool) {
	if wasPaused && !y.paused() {
		y.resumedAt = g.s.now
		g.wakeIfNotFull(largeOps)
	}
}

// noteArrived records a complete background chunk of the peer.
func (y *yielding) noteArrived(bytes int) { y.arrived += bytes }

// acking counts the bytes that our next Ack covers, and sets its flags. The background of a peer that cannot pause is left out.
func (y *yielding) acking(g *Generation, bytes int, f *wire.Ack) {
	s, background := g.s, y.arrived
	y.arrived = 0
	if s.host == nil {
		return
	}
	s.dealing.addTraffic(g, bytes)
	n, counted := y.in.addForeground(&s.host.In, bytes-background)
	f.Cleared = counted && s.clearings.noteIn(n) && s.Has(feature.Sharing)
	if background > 0 && s.Has(feature.Sharing) {
		y.in.addBackground(s, &s.host.In, background)
	}
	f.Pause = y.in.checkAt != 0
}

// expire asks the meters again if that is due.
func (y *yielding) expire(g *Generation) {
	s := g.s
	if y.out.due(s.now) {
		y.updateOut(g, 0)
	}
	if y.in.due(s.now) {
		if y.in.addBackground(s, &s.host.In, 0); y.in.checkAt == 0 {
			g.acks.repeat()
			s.watch.accompany(g, true) // the peer has nothing in flight, so only a ping reveals that this Ack is lost
			g.wakeInline(g.out.light())
		}
	}
}
