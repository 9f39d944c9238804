package actors

import (
	"strings"
	"time"
)

const (
	// sweepDelay lets one sweep serve many peers that leave together, and follow the last deliveries of their sessions.
	sweepDelay = 100 * time.Millisecond
	// maxUnswept is how many evicted routes make a new peer sweep at once.
	maxUnswept = 1024
)

// sweepSoon schedules a sweep, unless one is due already.
func (n *Node) sweepSoon() {
	if n.sweepDue.Load() || !n.sweepDue.CompareAndSwap(false, true) {
		return
	}
	time.AfterFunc(sweepDelay, func() {
		n.sweepDue.Store(false)
		n.sweep()
	})
}

// sweep drops what is cached for the addresses whose routes the manager has evicted. A PID that the application still holds keeps only
// its own process.
func (n *Node) sweep() {
	n.swept.Store(n.manager().RoutesDropped())
	for address, value := range n.peers.Range {
		if p := value.(*peer); p.route.Dropped() && n.peers.CompareAndDelete(address, p) {
			p.processes.Clear()
			p.senders.Clear()
		}
	}
	n.senders.DeleteFunc(func(name string) bool {
		address, _, _ := strings.Cut(name, "/")
		_, known := n.peers.Load(address)
		return !known
	})
}
