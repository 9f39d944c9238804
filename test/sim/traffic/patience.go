package traffic

import (
	"slices"
	"time"

	"railyard/endpoint/flow/outbound"
	"railyard/wire"
)

// stuckAfter is how long an actor may process nothing before a send without a deadline fails.
const stuckAfter = 30 * time.Second

// populatePatience has each node flood an actor of its own with plain sends that have no deadline. The actor is stuck, or takes up to 25 s
// for a message. These sessions have no heartbeats, so test/nodes/releases covers outages.
//
// If there are enough nodes, the first floods a relay at the second instead, which sends many messages for each that it gets.
func populatePatience(n *node) {
	w := n.w
	n.reportBlocked()
	if n.host == w.sink() {
		for _, a := range n.actors {
			a.stuck, a.slow = w.oneIn(3), w.between(100*ms, pick(w, time.Second, 25*time.Second))
		}
		return
	}
	flood := n.toSink(n.host.index, 2<<10, 16<<10, pick(w, 20*ms, 200*ms))
	flood.kinds, flood.limit, flood.owed = []sendKind{post}, never, false
	switch relay := w.hosts[1]; {
	case relay == w.sink():
	case n.host == relay:
		n.actors[0].relay, n.actors[0].extra = flood, pick(w, 0, 100)
		return
	case n.host.index == 0:
		flood.to, flood.addresses, flood.gap = relay, relay.addresses[:1], 20*ms
	}
	flood.start()
}

// reportBlocked notifies the node's peers whenever one of its senders waits for credit; compare actors/internal/inlet.
func (n *node) reportBlocked() {
	if slices.ContainsFunc(n.endpoints, func(e *endpoint) bool { return e.outbox.Blocks() }) {
		for _, e := range n.endpoints {
			e.touch().outbox.Notify(n.w.now, wire.WindowChange{Kind: wire.WindowBlocked})
		}
	} else if n.w.calm {
		return
	}
	n.after(outbound.StallReport, n.reportBlocked)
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
	case a.relay != nil:
		w.failf("patience", "%v failed at a relay that only waits for credit: %v", c.record, err)
	case idle >= stuckAfter-tolerance || a.stuck && w.calm: // the news that it works again may be in flight
		w.totals.GaveUp++
	default:
		w.failf("patience", "%v failed %s after its actor's last progress: %v", c.record, idle, err)
	}
}
