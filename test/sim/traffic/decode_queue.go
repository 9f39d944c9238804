package traffic

import "railyard/endpoint/session"

// An endpoint's decode queues get only checkpoints. They pass each on at once, and actor.decode leaves it encoded if need be.

// SlowToDecode implements session.DecodeQueueOwner.
func (*endpoint) SlowToDecode(string, []byte, bool) bool { return false }

// StartDecodeQueue implements session.DecodeQueueOwner.
func (e *endpoint) StartDecodeQueue(c session.DecodeQueue) {
	e.n.after(0, func() {
		for {
			quick, slow := c.Next(e.touch().n.w.now)
			if !slow && len(quick) == 0 {
				return
			}
			for i := range quick {
				e.deliver(&quick[i])
			}
			if slow {
				e.n.w.totals.Checkpoints++
				e.deliverAs(c.TakeSlow(), true)
			}
		}
	})
}
