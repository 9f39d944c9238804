package inlet

import (
	"sync/atomic"

	"railyard/endpoint/flow/inbound"
)

// decoding follows the spare memory between two plans. A large message can grow a hundredfold, so a few of them would outrun the next.
type decoding struct {
	// grown is what decoding has added so far to all large messages and checkpoints, and to those that have waited behind them.
	grown atomic.Uint64

	// Owner of the rest: governor.mu.
	spare, grownBefore uint64        // as of the last plan
	replanned          chan struct{} // nil while no message waits
}

func (d *decoding) planned(spare, grown uint64) {
	d.spare, d.grownBefore = spare, grown
	if d.replanned != nil {
		close(d.replanned)
		d.replanned = nil
	}
}

// MemoryWanted returns nil if a large message for a target may be decoded now, and otherwise a channel that the next plan closes.
func (t *Table) MemoryWanted(target string) (replanned <-chan struct{}) {
	l := t.lock(t.node.LocalID(target)) // plans go on while there is an inlet
	backlog := l.charged()
	l.mu.Unlock()
	d := &t.governor.decoding
	t.WithBudget(func(*inbound.Budget) {
		if inbound.MayDecode(backlog.memory-backlog.size, d.spare-min(d.spare, d.grown.Load()-d.grownBefore)) {
			return
		}
		if d.replanned == nil {
			d.replanned = make(chan struct{})
		}
		replanned = d.replanned
	})
	if replanned != nil {
		t.rouse() // the backlog may have been processed since the last poll
	}
	return replanned
}
