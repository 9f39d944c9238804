package inlet

import (
	"time"

	"railyard/internal/protoactor"
)

// lagAfter is how long a router's messages may be pending before they are attributed to the routees that have a backlog.
const lagAfter = time.Second

// lagging holds the charges of a router's messages that wait at slow routees. A router does not process in order of arrival: with one
// queue, each message to a healthy routee would take over the charge of one at a stuck routee, whose sender could then send another.
//
// Owner: Inlet.mu.
type lagging struct {
	charges
	routees []routeeBacklog
	// The messages up to number taken had arrived at checkedAt.
	taken     int64
	checkedAt time.Time
}

// routeeBacklog counts the lagging messages that a routee has yet to process.
type routeeBacklog struct {
	routee *Recipient
	ahead  int64
	at     protoactor.Position
}

// pending returns how many of the lagging messages are not processed.
func (g *lagging) pending() int {
	var sum int64
	for i := range g.routees {
		if r := &g.routees[i]; r.ahead > 0 {
			at := r.routee.position()
			r.ahead, r.at = max(min(r.ahead-at.Since(r.at), int64(r.routee.unprocessed())), 0), at
			sum += r.ahead
		}
	}
	return min(int(sum), g.count)
}

// settleRouter is Inlet.poll for a router. Called with the lock held.
func (l *Inlet) settleRouter(done refunds) refunds {
	g := l.lagging
	old := g.pending()
	done = l.recent.settle(l.pending()-old, g.settle(old, done))
	if time.Since(g.checkedAt) < lagAfter {
		return done
	}
	if l.taken-int64(l.recent.count) < g.taken {
		l.markLagging()
	}
	g.taken, g.checkedAt = l.taken, time.Now()
	return done
}

// markLagging attributes all messages that the router has passed on to the routees' present backlogs. Called with the lock held.
func (l *Inlet) markLagging() {
	g, behind := l.lagging, l.to.routees.Load()
	if behind == nil {
		return
	}
	for relayed := int(l.taken - l.placed.Load()); ; {
		c, ok := l.recent.pop(relayed)
		if !ok {
			break
		}
		g.push(&c)
	}
	g.routees = nil
	for _, r := range behind.all {
		if at := r.position(); at.Size > 0 { // other mailboxes do not show their progress
			g.routees = append(g.routees, routeeBacklog{routee: r, ahead: int64(r.unprocessed()), at: at})
		}
	}
}
