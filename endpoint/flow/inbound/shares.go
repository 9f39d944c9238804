package inbound

import (
	"math"
	"slices"
	"time"
)

const (
	// growth is the credit that a blocked peer is offered for each byte that it keeps in flight, or is about to send.
	growth = 4
	// leastRoundTrip allows for the time that messages spend in mailboxes, and that their credit waits for a poll.
	leastRoundTrip = 50 * time.Millisecond
)

// promisable returns how much of room may be promised. The rest is for small messages and new peers.
func promisable(room uint64) uint64 { return room / 3 * 2 }

// share divides two thirds of what is promisable among the peers, max-min fair by their appetites. Blocked peers grow to their shares, or
// beyond if credit is left over. Only when that is not enough do windows shrink, so a peer keeps its window through gaps in its traffic
// while memory is plentiful.
func (b *Budget) share(room uint64) {
	pool, idle := promisable(room)/3*2, b.idleShare(room)
	appetites := b.appetites(pool, idle)
	level := waterLevel(appetites, pool)
	shares := make([]uint64, len(b.peers))
	for i := range shares {
		shares[i] = min(appetites[i], level)
		pool -= shares[i]
	}

	var blocked []int
	for i, p := range b.peers {
		if p.settled() && p.demand.More && b.mayGrow(p) {
			blocked = append(blocked, i)
			b.reclaiming = !b.grow(p, shares[i], room) || b.reclaiming
		}
	}
	promised := b.Promised()
	// Unused credit would also decide who refills a paused actor first when it resumes.
	tight := b.reclaiming || promised > promisable(room) || len(b.pauses) > 0
	if !tight {
		for _, i := range blocked {
			p, leftOver := b.peers[i], (promisable(room)-promised)/2/uint64(len(blocked))
			b.grow(p, min(appetites[i]+growth*p.recent(), p.credit()+leftOver), room)
		}
	}
	b.reclaim(shares, pool, tight)
}

// reclaim takes back the credit that peers have beyond their shares, if memory is tight. They keep that of a first window as far as
// leftOver allows, so that their next message need not ask for it.
func (b *Budget) reclaim(shares []uint64, leftOver uint64, tight bool) {
	surplus := make([]uint64, len(b.peers))
	for i, p := range b.peers {
		surplus[i] = less(min(p.credit(), maxIdleWindow), shares[i])
	}
	level := waterLevel(surplus, leftOver)
	for i, p := range b.peers {
		keep := shares[i] + min(surplus[i], level)
		most := keep + keep/2 // so once all have complied, the sum is promisable
		if !tight || p.credit() <= most {
			p.dueAt = 0
			continue
		}
		if p.dueAt == 0 {
			p.dueAt = b.now + period
		}
		if p.demand.More { // one actor has half of the window in flight, and a steeper cut would leave nothing for the others
			keep = max(keep, p.creditIn(p.size)/8*5)
		}
		if p.settled() && !p.resized && p.creditIn(p.size) > most {
			b.resize(p, p.windowFor(keep))
		}
	}
}

// grow raises a peer's credit, unless the gain is not worth a round trip. It returns false if too much of room is promised. The peer then
// gets no more than a small claim would.
func (b *Budget) grow(p *Peer, credit, room uint64) bool {
	want := min(p.windowFor(credit), b.cfg.Window)
	if want <= max(p.size, p.Held+p.demand.Least) || want < p.size+(want-p.Held)/4 && want < b.cfg.Window {
		return true
	}
	if small := b.small(p, room); credit > small && b.promised+less(p.creditIn(want), p.credit()) > promisable(room) {
		b.grow(p, small, room)
		return false
	}
	b.resize(p, want)
	p.growingUntil = b.now + period
	return true
}

// mayGrow reports whether a peer may have a larger share.
func (b *Budget) mayGrow(p *Peer) bool { return !b.isOverdue(p) && !b.hasItsPart(p, shareReserve) }

// appetites returns how much credit each peer could use, and at least idle. One that is not blocked needs no more than it has, or than its
// rate takes. The blocked ones divide at least half of the pool, which takes a lone sender to its whole window in one step.
func (b *Budget) appetites(pool, idle uint64) []uint64 {
	appetites := make([]uint64, len(b.peers))
	var streaming []int
	for i, p := range b.peers {
		switch {
		case b.isOverdue(p):
		case p.demand.More && b.mayGrow(p):
			appetites[i] = growth * (p.needed() + p.demand.Oldest)
			if p.demand.Oldest <= p.credit()/2+p.recent() { // a single large message is no sign that more will follow
				streaming = append(streaming, i)
			}
		case b.now < p.growingUntil:
			appetites[i] = p.credit()
		default:
			appetites[i] = min(p.credit(), 2*p.needed())
		}
		appetites[i] = max(appetites[i], idle)
	}
	for _, i := range streaming {
		appetites[i] = max(appetites[i], pool/2/uint64(len(streaming)))
	}
	return appetites
}

// waterLevel returns the highest level at which the appetites, each cut off there, add up to no more than pool.
func waterLevel(appetites []uint64, pool uint64) uint64 {
	sorted := slices.Clone(appetites)
	slices.Sort(sorted)
	for i, appetite := range sorted {
		if level := pool / uint64(len(sorted)-i); appetite > level {
			return level
		}
		pool -= appetite
	}
	return math.MaxUint64
}
