package outbound

import (
	"fmt"
	"sync/atomic"

	"railyard/rma"
)

// ErrOverflow means that a message found neither credit nor space in the Budget.
var ErrOverflow = fmt.Errorf("the node's overflow budget is used up (Config.MaxOverflow): %w", rma.ErrWindowFull)

// entryOverhead approximates the memory of a queued message beyond its cost in the window.
const entryOverhead = 256

// Budget bounds the memory of the messages that a node accepts without credit. The lobby and all outboxes share it, so it is safe for
// concurrent use.
//
// Invariant: used is the sum of Accepted.budgeted over all messages, and used <= limit.
type Budget struct {
	limit uint64
	used  atomic.Uint64
}

// NewBudget returns a budget of limit bytes.
func NewBudget(limit uint64) *Budget { return &Budget{limit: limit} }

// Used returns how many bytes are in use.
func (b *Budget) Used() uint64 { return b.used.Load() }

// accept copies a message and charges the copy to the budget.
func (b *Budget) accept(m *Message, address string) (*Accepted, error) {
	size := m.Cost() + entryOverhead
	for {
		used := b.used.Load()
		if used+size > b.limit {
			return nil, fmt.Errorf("message of %d bytes to %s/%s: %w", len(m.Payload), address, m.Target.S, ErrOverflow)
		}
		if b.used.CompareAndSwap(used, used+size) {
			a := m.accept(address)
			a.budgeted = size
			return a, nil
		}
	}
}

// release frees what a message holds of the budget, if anything.
func (b *Budget) release(a *Accepted) {
	b.used.Add(-a.budgeted)
	a.budgeted = 0
}
