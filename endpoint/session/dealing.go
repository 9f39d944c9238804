package session

import (
	"time"

	"railyard/endpoint/session/sched"
	"railyard/wire"
	"railyard/wire/feature"
)

// dealing spreads the home lanes of a node's busy sessions over its NICs. Each end takes a turn at its own node (share.Turns), and tells
// the other in its Beats. Their sum selects the lane (sched.Scheduler.Deal), so both ends agree, and either may be the one with many peers.
//
// Invariant: held is set while the session is among the holders of ours.
type dealing struct {
	ours, theirs int // they outlast an idle time, so the home lane stays where it is
	held         bool
	bytes        int           // of application data in both directions
	since        time.Duration // when bytes was 0
}

// addTraffic takes a turn if the session moves more than occasional small calls, and otherwise releases it.
func (d *dealing) addTraffic(g *Generation, bytes int) {
	s := g.s
	if s.now-d.since > recentWork {
		if d.bytes < inlineOp {
			d.release(s)
		}
		d.bytes, d.since = 0, s.now
	}
	d.bytes += bytes
	if d.held || d.bytes < inlineOp || !s.Has(feature.Sharing) || s.closed != nil {
		return
	}
	before := d.ours
	d.ours, d.held = s.host.Turns.Take(), true
	if d.ours != before { // the answer makes this end review its lanes too
		g.health.requestPing()
		g.wake()
	}
}

func (d *dealing) release(s *Session) {
	if d.held {
		d.held = false
		s.host.Turns.Release(d.ours)
	}
}

// describe adds our turn, and what we know of the lane's capacity, to a Beat.
func (d *dealing) describe(g *Generation, f *wire.Beat) {
	if g.s.Has(feature.Sharing) {
		f.Turn, f.Speed, f.Width = uint16(d.ours), g.speed, uint8(g.lane.path.Width())
	}
}

// noteBeat records what the peer has described, and reports whether that may move the home lane.
func (d *dealing) noteBeat(g *Generation, f *wire.Beat) (changed bool) {
	p := g.lane.path
	changed = d.theirs != int(f.Turn) || p.PeerWidth != sched.Width(f.Width)
	d.theirs, p.PeerWidth, p.Speeds = int(f.Turn), sched.Width(f.Width), [2]uint64{g.speed, f.Speed}
	return changed
}
