package session

import "time"

// This file keeps the same work from being recalled for ever (rule 31). A link that is slower than its lane's estimate makes every copy
// late, and each would be discarded just before it arrives. So work remembers its setback, the time that it has lost to recalls since it
// last made progress, and waits at least that long on its next lane. Each recall thus doubles the wait.

// setback returns the largest setback of the work that g has in flight.
func (g *Generation) setback() (most time.Duration) {
	for _, it := range g.out.items.all() {
		switch {
		case it.recalled:
		case it.seg != nil:
			most = max(most, it.seg.setback)
		case it.puts != nil:
			for _, o := range it.puts.unacked() {
				most = max(most, o.setback())
			}
		case it.op != nil:
			most = max(most, it.op.setback())
		case it.forget != nil:
			most = max(most, g.s.forgets.setback)
		}
	}
	return most
}

// setBack gives the work of a recalled item its new setback.
func (g *Generation) setBack(it *item, total time.Duration) {
	switch {
	case it.seg != nil:
		it.seg.setback = total
	case it.puts != nil:
		for _, o := range it.puts.unacked() {
			o.ensureCold().setback = total
		}
	case it.op != nil:
		it.op.ensureCold().setback = total
	case it.forget != nil:
		g.s.forgets.setBack(total)
	}
}

func (q *forgetQueue) setBack(total time.Duration) { q.setback = total }

func (o *Op) setback() time.Duration {
	if o.cold == nil {
		return 0
	}
	return o.cold.setback
}

// clearSetback follows the Ack of a frame. A long transfer would otherwise add up unrelated stalls.
func (o *Op) clearSetback() {
	if o.cold != nil {
		o.cold.setback = 0
	}
}
