package inbound

import (
	"cmp"
	"slices"
)

// serveClaims grows windows for the messages that do not fit them. As in fair queueing, a smaller claim goes before a larger one unless
// that has waited long enough. It returns the room that is left for shares beside the first claim that has to wait.
//
// A claim is served once what is promised would be promisable beside it. Later ones wait behind it, unless it cannot fit before actors
// return memory. Small messages pass that queue, so that a healthy actor stays within every peer's reach.
func (b *Budget) serveClaims() (room uint64) {
	var claimants []*Peer
	postponed := false
	for _, p := range b.peers {
		switch {
		case !p.settled() || p.claim == 0:
		case p.Silent: // each in turn would keep the others waiting until its credit is overdue
			postponed = true
		default:
			claimants = append(claimants, p)
		}
	}
	slices.SortStableFunc(claimants, func(x, y *Peer) int { return cmp.Compare(x.claim, y.claim) })
	room, queued := b.room(), false
	b.waiting = 0
	for _, p := range claimants {
		fits := func(cost uint64) bool {
			return cost <= b.small(p, room) || !queued && b.possible(p, cost) && b.promised <= promisable(b.beside(cost))
		}
		oldest, least := p.demand.Oldest, p.demand.Least
		if fits(oldest) {
			b.resize(p, min(p.bound+oldest, b.cfg.Window))
			b.served += oldest / uint64(len(claimants))
			continue
		}
		if fits(least) {
			b.resize(p, min(p.bound+least, b.cfg.Window))
		}
		b.waiting++
		if !queued && b.mayClaim(p) {
			room, queued = min(room, b.beside(oldest)), b.possible(p, oldest)
		}
	}
	b.reclaiming = b.waiting > 0 || postponed
	return room
}

// leastSmall is the cost of a short request, which passes from any peer and beside any claim while memory lasts.
const leastSmall = 4 << 10

// small returns the cost up to which a peer's claims pass the others.
func (b *Budget) small(p *Peer, room uint64) uint64 {
	cost := min(b.free(), room) / 64
	if b.hasItsPart(p, claimReserve) {
		cost = min(cost, b.idleShare(room))
	}
	return max(cost, min(leastSmall, b.free()/32))
}

// mayClaim reports whether a peer may be granted more than small messages.
func (b *Budget) mayClaim(p *Peer) bool { return !b.isOverdue(p) && !b.hasItsPart(p, claimReserve) }

// possible reports whether a claim can be served once other peers have returned credit. A peer leaves the others an eighth of what is not
// theirs yet.
func (b *Budget) possible(p *Peer, cost uint64) bool {
	return b.mayClaim(p) && p.Held+cost <= (p.Held+b.room())/8*7
}

// beside returns the room that is left if a message of that cost is to fit too. It never falls below an eighth, because the missing memory
// may be held by an actor that never returns it.
func (b *Budget) beside(cost uint64) uint64 { return max(less(b.room(), cost), b.room()/8) }
