package session

import "time"

// This file keeps the same work from being recalled for ever (rule 31). A link that is slower than its lane's estimate makes every copy
// late, and each would be discarded just before it arrives. So work remembers its recall backoff, the time that it has lost to recalls
// since it last made progress, and waits at least that long on its next lane. Each recall thus doubles the wait.

// recallBackoff returns the largest recall backoff of the work that g has in flight.
func (g *Generation) recallBackoff() (most time.Duration) {
	for _, it := range g.out.items.all() {
		switch {
		case it.recalled:
		case it.seg != nil:
			most = max(most, it.seg.recallBackoff)
		case it.puts != nil:
			for _, o := range it.puts.unacked() {
				most = max(most, o.recallBackoff())
			}
		case it.op != nil:
			most = max(most, it.op.recallBackoff())
		case it.forget != nil:
			most = max(most, g.s.forgets.recallBackoff)
		}
	}
	return most
}

// setRecallBackoff gives the work of a recalled item its new recall backoff.
func (g *Generation) setRecallBackoff(it *item, total time.Duration) {
	switch {
	case it.seg != nil:
		it.seg.recallBackoff = total
	case it.puts != nil:
		for _, o := range it.puts.unacked() {
			o.ensureCold().recallBackoff = total
		}
	case it.op != nil:
		it.op.ensureCold().recallBackoff = total
	case it.forget != nil:
		g.s.forgets.setRecallBackoff(total)
	}
}

func (q *forgetQueue) setRecallBackoff(total time.Duration) { q.recallBackoff = total }

func (o *Op) recallBackoff() time.Duration {
	if o.cold == nil {
		return 0
	}
	return o.cold.recallBackoff
}

// clearRecallBackoff follows the Ack of a frame. A long transfer would otherwise add up unrelated stalls.
func (o *Op) clearRecallBackoff() {
	if o.cold != nil {
		o.cold.recallBackoff = 0
	}
}
