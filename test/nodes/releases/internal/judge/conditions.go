package judge

import (
	"cmp"
	"slices"
	"time"

	"railyard/test/nodes/releases/internal/history"
	"railyard/test/nodes/releases/internal/program"
)

// outages returns the times in which the network may hold up the traffic between two nodes. The loss of one rail among several costs
// only a failover, unless it is the only one that the nodes know of.
func (r *run) outages(p pair) (spans []span) {
	for _, o := range r.Outages {
		switch {
		case !touches(o, p):
		case r.separates(o, p):
			spans = append(spans, span{o.From, o.From + o.For + redial})
		default:
			spans = append(spans, span{o.From, o.From + patience})
		}
	}
	return spans
}

func touches(o program.Outage, p pair) bool {
	return slices.Contains(o.Nodes, p.from) || slices.Contains(o.Nodes, p.to)
}

// separates reports whether an outage leaves two nodes no rail. Until they have met, they know only the address in their PIDs.
func (r *run) separates(o program.Outage, p pair) bool {
	if o.Rail != 0 {
		return o.Rail == program.AllRails
	}
	return r.met(p)+r.roundTrips(p)+instant > o.From || r.h.Nodes[p.from].Back != 0 || r.h.Nodes[p.to].Back != 0
}

// refuses reports whether all of a peer's addresses refuse connections at that time, because of an outage.
func (r *run) refuses(p pair, at time.Duration) bool {
	return slices.ContainsFunc(r.Outages, func(o program.Outage) bool {
		return o.Rejects && touches(o, p) && r.separates(o, p) && span{o.From, o.From + o.For + prompt}.contains(at)
	})
}

// absence returns the time from the start of a node's end until its peer can have a session with its next process. ok is false if the
// node has not ended.
func (r *run) absence(node, peer int) (s span, ok bool) {
	n := r.h.Nodes[node]
	s = span{n.Leaving, cmp.Or(n.Back, never) + redial}
	for _, outage := range r.outages(pair{node, peer}) {
		if overlaps([]span{outage}, s) {
			s.to = max(s.to, outage.to)
		}
	}
	return s, n.Leaving != 0
}

// interruptions returns the outages between two nodes, and the absence of the receiver.
func (r *run) interruptions(p pair) []span {
	spans := r.outages(p)
	if s, ok := r.absence(p.to, p.from); ok {
		spans = append(spans, s)
	}
	return spans
}

// crowded returns the times in which backlogs, together with a message, hold half of its window or of its receiver's MaxMemory. For the
// window that is taken as 9/16, so that one stuck actor, whose share ends just beyond a half, does not exempt the whole session.
func (r *run) crowded(m *history.Message) []span {
	spans := r.ofPair[pairOf(m)].above(max(r.Window()/16*9-m.Size, 0))
	return append(spans, r.atNode[m.To].above(max(r.MaxMemory()/2-m.Size, 0))...)
}

// linkTime returns how long one rail takes for what has arrived between two nodes in a span, in either direction. A rail is one queue, so
// a message may wait for those, but for no more than a window each way. That includes those in flight at the end.
func (r *run) linkTime(p pair, s span) time.Duration {
	bytes := 0
	for _, direction := range []pair{p, {p.to, p.from}} {
		sum := 0
		for _, m := range r.byPair[direction] {
			arrived := m.Arrived
			if m.Op == program.Put { // one with a stale key crosses the link too
				arrived = cmp.Or(arrived, m.Failed)
			}
			if arrived >= s.from && m.Offered <= s.to && arrived <= s.to+r.transfer(p, m.Size) {
				sum += m.Size + overhead
			}
		}
		bytes += min(sum, r.Window())
	}
	return r.transfer(p, bytes)
}

func (r *run) transfer(p pair, bytes int) time.Duration {
	return program.Transfer(bytes, r.Link(p.from, p.to).Rate)
}

// roundTrips returns the time for a handshake, or for a window to grow.
func (r *run) roundTrips(p pair) time.Duration { return 16 * r.Link(p.from, p.to).Delay }

// pooled reports whether a message's target is a router, whose routees work side by side.
func (r *run) pooled(m *history.Message) bool {
	return m.Target != history.None && r.Targets[m.Target].Behavior == program.Pooled
}
