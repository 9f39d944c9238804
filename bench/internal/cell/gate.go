package cell

import (
	"sync"
	"sync/atomic"
)

// gate holds a load back while another contender has its turn. The zero value is open.
type gate struct {
	closed atomic.Bool
	mu     sync.RWMutex // locked while closed is set
}

// set opens or closes the gate. Only one goroutine may call it.
func (g *gate) set(closed bool) {
	switch {
	case closed == g.closed.Load():
	case closed:
		g.mu.Lock()
		g.closed.Store(true)
	default:
		g.closed.Store(false)
		g.mu.Unlock()
	}
}

func (g *gate) pass() {
	if g.closed.Load() {
		g.mu.RLock()
		g.mu.RUnlock() //nolint:staticcheck // the lock is only waited for
	}
}

// AwaitTurn blocks while the load is paused. The driver of a load that [Spec.TakesTurns] calls it before each operation.
func (t *Tally) AwaitTurn() { t.gate.pass() }
