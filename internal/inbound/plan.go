package inbound

import (
	"cmp"
	"slices"
	"time"

	"railyard/internal/outbound"
)

// busyFor is how long a peer counts as busy after its last sign of traffic.
const busyFor = time.Second

// Usage is the memory in use that Peer records do not show.
type Usage struct {
	// Departed is that of unprocessed messages from sessions that have ended.
	Departed uint64
	// Fixed is the same for peers without feature.Budget, plus the unread bytes of their streams.
	Fixed uint64
	// Actors lists those that hold at least HeavyFrom, under each name that peers may use.
	Actors []Holder
}

// Holder is an actor or a service, and the memory that it holds.
type Holder struct {
	Name  string
	Bytes uint64
}

// Order is a notice to send to a peer.
type Order struct {
	To *Peer
	outbound.Notice
}

// round is the state of one Plan.
type round struct {
	*Budget
	now time.Duration
	// next holds the new sizes. A peer gets one Resize for all that a round decides.
	next map[*Peer]uint64
	// awaited is the cost of a claim that has to wait. Shares and thresholds leave room for it.
	awaited uint64
}

// Plan decides which windows change and which actors pause or resume. The owner must send the orders in sequence, and before those of
// the next Plan.
func (b *Budget) Plan(now time.Duration, u Usage) []Order {
	r := round{Budget: b, now: now, next: make(map[*Peer]uint64)}
	r.count(u)
	orders := r.greet()
	r.serveClaims()
	orders = r.pause(orders, u.Actors)
	r.share()
	for _, p := range b.peers {
		if size, ok := r.next[p]; ok {
			p.size, p.claim = size, 0
			p.resizes++
			orders = append(orders, Order{p, outbound.Notice{Kind: outbound.Resize, Size: size}})
		}
	}
	return orders
}

// count sums up what is held and promised, and notes which peers are busy.
func (r *round) count(u Usage) {
	r.messages, r.promised = u.Departed, 0
	for _, p := range r.peers {
		if p.state == fixed {
			u.Fixed += p.Memory
			continue
		}
		r.messages += p.Memory
		r.promised += p.promised()
		if p.demand.More && (p.heard || p.Arrived != p.lastArrived) || p.Held != p.lastHeld {
			p.busyTill = r.now + busyFor
		}
		p.heard, p.lastHeld, p.lastArrived = false, p.Held, p.Arrived
	}
	r.messages += min(u.Fixed, r.cfg.Limit/2)
}

// greet tells new peers what the others know already.
func (r *round) greet() (orders []Order) {
	for _, p := range r.peers {
		if p.state != opening {
			continue
		}
		p.state = open
		for _, name := range r.cfg.Control {
			orders = append(orders, Order{p, outbound.Notice{Kind: outbound.Control, Actor: name}})
		}
		for _, name := range r.paused {
			orders = append(orders, Order{p, outbound.Notice{Kind: outbound.Pause, Actor: name}})
		}
		if p.size == 0 { // it sends nothing, not even control messages, before its first Resize
			r.resize(p, min(r.idleShare(r.spare()), r.free()/8))
		}
	}
	return orders
}

func (r *round) sizeOf(p *Peer) uint64 {
	if size, ok := r.next[p]; ok {
		return size
	}
	return p.size
}

func (r *round) resize(p *Peer, size uint64) {
	r.promised -= p.promised()
	r.next[p], p.bound = size, max(p.bound, size)
	r.promised += p.promised()
}

// beside returns what is spare if a message of that cost is to fit too. It never falls below an eighth, because the missing memory may be
// held by an actor that never returns it.
func (r *round) beside(cost uint64) uint64 { return max(less(r.spare(), cost), r.spare()/8) }

// ceiling returns the most that a peer may hold. It leaves the others an eighth of what is not theirs yet.
func (r *round) ceiling(p *Peer) uint64 { return (p.Held + r.spare()) / 8 * 7 }

// serveClaims grows windows for the messages that do not fit them, oldest claim first.
//
// A claim is served once no more than half of the rest is promised. Later ones wait behind it, unless it cannot fit before actors return
// memory. Small messages pass both that queue and their peer's ceiling, so that a healthy actor stays within everyone's reach.
func (r *round) serveClaims() {
	var claimants []*Peer
	for _, p := range r.peers {
		if p.settled() && p.claim != 0 {
			claimants = append(claimants, p)
		}
	}
	slices.SortFunc(claimants, func(a, b *Peer) int { return cmp.Compare(a.claim, b.claim) })
	r.waiting = 0
	small, queued := r.free()/16/uint64(len(r.peers)+3), false
	for _, p := range claimants {
		possible := func(cost uint64) bool { return p.Held+cost <= r.ceiling(p) || cost <= r.spare()/64 }
		fits := func(cost uint64) bool {
			return cost <= min(small, r.free()) || !queued && possible(cost) && r.promised <= r.beside(cost)/2
		}
		oldest, least := p.demand.Oldest, p.demand.Least
		if fits(oldest) {
			r.resize(p, min(p.bound+oldest, r.cfg.Window))
			continue
		}
		if fits(least) {
			r.resize(p, min(p.bound+least, r.cfg.Window))
		}
		if r.waiting++; r.waiting == 1 || !queued && possible(oldest) {
			r.awaited = max(r.awaited, oldest)
		}
		queued = queued || possible(oldest)
	}
}

// pause updates the list of paused actors. One actor alone is paused at a quarter of the budget.
func (r *round) pause(orders []Order, actors []Holder) []Order {
	if len(actors) == 0 && len(r.paused) == 0 {
		return orders
	}
	threshold := max(r.beside(r.awaited)/3, r.HeavyFrom())
	was, is := make(map[string]bool, len(r.paused)), make(map[string]bool)
	for _, name := range r.paused {
		was[name] = true
	}
	var paused []string
	for _, a := range actors {
		if is[a.Name] || a.Bytes <= threshold && (!was[a.Name] || a.Bytes <= threshold/8*7) {
			continue
		}
		is[a.Name], paused = true, append(paused, a.Name)
		if !was[a.Name] {
			orders = r.broadcast(orders, outbound.Notice{Kind: outbound.Pause, Actor: a.Name})
		}
	}
	for _, name := range r.paused {
		if !is[name] {
			orders = r.broadcast(orders, outbound.Notice{Kind: outbound.Resume, Actor: name})
		}
	}
	r.paused = paused
	return orders
}

func (r *round) broadcast(orders []Order, n outbound.Notice) []Order {
	for _, p := range r.peers {
		if p.state == open {
			orders = append(orders, Order{p, n})
		}
	}
	return orders
}

// share grows the windows of busy peers that want more, to equal parts of a quarter of what is spare. Only if that would promise more
// than half of it do windows shrink, so a peer keeps its window through pauses in its traffic while memory is plentiful.
func (r *round) share() {
	spare, busy := r.beside(r.awaited), uint64(0)
	for _, p := range r.peers {
		if p.busyTill > r.now {
			busy++
		}
	}
	fair, tight := spare/4/max(busy, 1), r.promised > spare/2
	for _, p := range r.peers {
		if !p.settled() || !p.demand.More || p.busyTill <= r.now {
			continue
		}
		size, want := r.sizeOf(p), min(p.Held+fair, r.ceiling(p), r.cfg.Window)
		switch {
		case want <= max(size, p.Held) || want < size+fair/4 && want < r.cfg.Window: // not worth a round trip
		case r.promised+less(want, max(p.bound, p.Held)) > spare/2:
			tight = true
		default:
			r.resize(p, want)
		}
	}
	if tight {
		r.shrink(fair, r.idleShare(spare))
	}
}

// shrink takes back unused credit. Afterwards less than half of what is spare is promised, once the peers have confirmed it.
func (r *round) shrink(fair, idle uint64) {
	for _, p := range r.peers {
		share := idle
		if p.busyTill > r.now {
			share = fair
		}
		if _, resized := r.next[p]; p.settled() && !resized && less(p.size, p.Held) > share+share/2 {
			r.resize(p, p.Held+share)
		}
	}
}
