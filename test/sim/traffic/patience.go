package main

import (
	"slices"
	"time"
)

// stuckAfter is how long an actor may process nothing before a send without a deadline fails.
const stuckAfter = 30 * time.Second

// populatePatience has each node flood an actor of its own with plain sends that have no deadline. The actor is stuck, or takes up to 25 s
// for a message. These sessions have no heartbeats, so test/releases covers outages.
func populatePatience(n *node) {
	w := n.w
	if n.host == w.sink() {
		for _, a := range n.actors {
			a.stuck, a.slow = w.oneIn(3), w.between(100*ms, pick(w, time.Second, 25*time.Second))
		}
		return
	}
	flood := n.toSink(n.host.index, 2<<10, 16<<10, pick(w, 20*ms, 200*ms))
	flood.kinds, flood.limit, flood.owed = []sendKind{post}, never, false
	flood.start()
}

// checkPatience checks the result of a send without a deadline.
func (w *world) checkPatience(c *call, err error) {
	const tolerance = time.Second
	actors := c.to.node.actors
	a := actors[slices.IndexFunc(actors, func(a *actor) bool { return a.id == c.record.actor })]
	waited, idle := w.now-c.began, w.now-a.movedAt
	switch {
	case a.stuck && waited > stuckAfter+tolerance:
		w.failf("patience", "%v waited for %s at a stuck actor", c.record, waited)
	case err == nil && waited >= 5*time.Second:
		w.totals.Outwaited++
	case err == nil:
	case idle >= stuckAfter-tolerance || a.stuck && w.calm: // the news that it works again may be in flight
		w.totals.GaveUp++
	default:
		w.failf("patience", "%v failed %s after its actor's last progress: %v", c.record, idle, err)
	}
}
