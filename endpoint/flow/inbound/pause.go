package inbound

import (
	"railyard/endpoint/flow/outbound"
	"railyard/wire"
)

// Holder is an actor, and the memory that it holds.
type Holder struct {
	Name  string
	Bytes uint64
}

// HeavyFrom returns how much an actor must hold to be listed in Usage.Actors. One that holds less is never paused, which bounds the
// number of paused actors.
func (b *Budget) HeavyFrom() uint64 { return b.cfg.Limit / 4096 }

// Paused returns the names of the paused actors.
func (b *Budget) Paused() (names []string) {
	for _, pause := range b.pauses {
		names = append(names, pause.Actor)
	}
	return names
}

// Passing returns the most that any of the pauses lets one peer send.
func (b *Budget) Passing() (most uint64) {
	for _, pause := range b.pauses {
		most = max(most, outbound.FirstMessageFactor*pause.Size)
	}
	return most
}

// pause updates the list of paused actors. One actor alone is paused at a quarter of the budget.
func (b *Budget) pause(orders []Order, actors []Holder) []Order {
	if len(actors) == 0 && len(b.pauses) == 0 {
		return orders
	}
	threshold := max(b.spare()/3, b.HeavyFrom())
	was, is := make(map[string]wire.WindowChange, len(b.pauses)), make(map[string]bool)
	for _, pause := range b.pauses {
		was[pause.Actor] = pause
	}
	var pauses []wire.WindowChange
	for _, a := range actors {
		pause, paused := was[a.Name]
		if is[a.Name] || a.Bytes <= threshold && (!paused || a.Bytes <= threshold/8*7) {
			continue
		}
		if allowance := b.allowance(a); !paused || 2*allowance < pause.Size || allowance/2 > pause.Size {
			pause = wire.WindowChange{Kind: wire.WindowPause, Actor: a.Name, Size: allowance}
			orders = b.broadcast(orders, pause)
		}
		is[a.Name], pauses = true, append(pauses, pause)
	}
	for _, pause := range b.pauses {
		if !is[pause.Actor] {
			orders = b.broadcast(orders, wire.WindowChange{Kind: wire.WindowResume, Actor: pause.Actor})
		}
	}
	b.pauses = pauses
	return orders
}

// leastAllowance keeps a paused actor within reach of small messages while others fill the budget.
const leastAllowance = 16 << 10

// allowance returns the backlog at a paused actor up to which a peer is not affected. It falls as the actor comes to hold as much as is
// spare, and is 0 at three quarters of the budget, so that peers which come and go cannot fill that. It is divided among the senders, and
// at least 8 since more may follow. If idle peers had a part, a late sender to a slow actor would starve behind the earlier ones.
func (b *Budget) allowance(a Holder) uint64 {
	margin, peers := less(b.cfg.Limit/4*3, a.Bytes), uint64(max(len(b.peers), 16))
	return max(less(b.spare(), a.Bytes)/4/max(b.senders, 8), min(leastAllowance, min(margin, b.spare())/4/peers))
}

// smallestAllowance returns how much of a window a peer may send to any actor, paused or not.
func (b *Budget) smallestAllowance() uint64 {
	least := min(b.cfg.Window, b.cfg.Limit)
	for _, pause := range b.pauses {
		least = min(least, pause.Size)
	}
	return least
}

// inform sends the pauses to the peers whose window could now exceed what an allowance lets through. The others, which may be a thousand
// idle ones, need no message.
func (b *Budget) inform(orders []Order) []Order {
	passes := outbound.FirstMessageFactor * b.smallestAllowance()
	for _, p := range b.peers {
		if len(b.pauses) == 0 {
			p.informed = false
		} else if p.state == open && !p.informed && p.bound > passes {
			p.informed = true
			for _, pause := range b.pauses {
				orders = append(orders, Order{p, pause})
			}
		}
	}
	return orders
}

func (b *Budget) broadcast(orders []Order, n wire.WindowChange) []Order {
	for _, p := range b.peers {
		if p.informed {
			orders = append(orders, Order{p, n})
		}
	}
	return orders
}
