package replica

import (
	"slices"
	"time"
)

// round is a primary's attempt to repair one extent from its peers. Writes to the extent wait meanwhile, and each peer is asked in its
// stream after record upTo, so every copy is of the same content.
type round struct {
	number  uint64
	extent  uint64
	upTo    uint64
	bad     uint16 // blocks that are still damaged
	merging uint64 // ticket of the Merge that it waits for; 0: none
	reread  bool   // the peers have left blocks damaged, so the own disk is asked for each of them
}

// fetching is a stream's part in a round.
type fetching struct {
	askAt   time.Duration // when the request is due, or due again
	replied bool
	stale   bool // it was being resynced when it was first asked
}

// parked is a read that waits for the repair of an extent.
type parked struct {
	Read
	extent uint64
}

// damaged parks the read that has found damage.
func (p *primary) damaged(d Damaged) {
	if at := slices.IndexFunc(p.reading, func(r Read) bool { return r.Op == d.Op }); at >= 0 {
		p.parked = append(p.parked, parked{p.reading[at], d.Extent})
		p.reading = slices.Delete(p.reading, at, at+1)
	}
	p.repair()
}

// repair ends the round that has nothing left to wait for, and begins the next one.
func (p *primary) repair() {
	if r := p.round; r != nil {
		if r.merging != 0 || r.bad != 0 && slices.ContainsFunc(p.peers, (*peer).owesCopy) {
			return
		}
		if r.bad != 0 && !r.reread {
			r.reread = true
			p.merge(Copy{Bad: allBlocks})
			return
		}
		p.endRound()
	}
	f := p.nextFlaw()
	if f == nil || p.phase < opening {
		return
	}
	p.rounds++
	p.round = &round{number: p.rounds, extent: f.extent, upTo: p.m.last.Sequence, bad: allBlocks}
	for _, x := range p.peers {
		x.fetching = fetching{}
	}
	p.merge(Copy{Bad: allBlocks}) // finds out which blocks are damaged by now
	p.pump()
}

// nextFlaw returns one that is due, preferably one that a client waits for.
func (p *primary) nextFlaw() *flaw {
	for _, r := range p.parked {
		if f := p.m.noteFlaw(r.extent); p.m.now >= f.retry {
			return f
		}
	}
	for _, f := range p.m.damage {
		if p.m.now >= f.retry {
			return f
		}
	}
	return nil
}

func (x *peer) owesCopy() bool { return x.stage == running && !x.replied }

// askForCopy sends the request of the round in progress when the stream has come that far.
func (x *peer) askForCopy() {
	m, r := x.p.m, x.p.round
	if r != nil && x.cursor > r.upTo && x.owesCopy() && m.now >= x.askAt {
		x.stale = x.stale || !x.current()
		x.askAt = m.now + 2*m.set.Stall
		x.put(Item{Kind: FetchItem, Extent: r.extent, Round: r.number}, nil)
	}
}

func (x *peer) fetched(f Fetched) {
	if r := x.p.round; r != nil && f.Round == r.number && uint64(len(f.Copy.Data)) == x.p.m.set.Extent {
		x.replied = true
		if x.stale { // only this member's checksums can tell which of its blocks are up to date
			f.Copy = Copy{Data: f.Copy.Data, Bad: allBlocks}
		}
		x.p.merge(f.Copy)
	}
}

func (p *primary) merge(c Copy) {
	r := p.round
	r.merging = p.m.ticket()
	p.m.emit(Merge{Ticket: r.merging, Extent: r.extent, At: r.upTo, Copy: c, Current: true, Hasty: !r.reread})
}

func (p *primary) merged(in Merged) {
	if r := p.round; r != nil && r.merging == in.Ticket {
		r.merging, r.bad = 0, in.Bad
		p.repair()
	}
}

// endRound repeats the parked reads, and fails those for whose blocks there is no good copy.
func (p *primary) endRound() {
	m, r := p.m, p.round
	p.round = nil
	final := false
	if r.bad == 0 {
		p.repaired++
	} else {
		f := m.noteFlaw(r.extent)
		f.tried, f.retry = true, m.now+m.set.Retry
		if final = p.askedEveryone(); final || len(p.parked) == 0 {
			f.retry = m.now + retryStalls*m.set.Stall
		}
	}
	p.parked = slices.DeleteFunc(p.parked, func(w parked) bool {
		switch {
		case w.extent != r.extent:
			return false
		case !r.spoils(w.Read, m.set.Extent):
			p.reads = append(p.reads, w.Read)
			return true
		case final:
			m.emit(Answer{w.Op, ErrDamaged})
		}
		return final
	})
	p.drain()
	p.pump()
	p.readAll()
}

// spoils reports whether a read touches a block that is still damaged.
func (r *round) spoils(read Read, extent uint64) bool {
	size := extent / ExtentBlocks
	for i := range uint64(ExtentBlocks) {
		if r.bad&(1<<i) != 0 && (Header{Offset: read.Offset, Length: read.Length}).overlaps(r.extent*extent+i*size, size) {
			return true
		}
	}
	return false
}

// askedEveryone reports whether a quorum has been heard, and no other peer is about to have a stream.
func (p *primary) askedEveryone() bool {
	heard := 1
	for _, x := range p.peers {
		if x.current() {
			heard++
		} else if x.stage < running && slices.Contains(p.m.up, x.name) && !x.stalled() {
			return false
		}
	}
	return heard >= p.m.roster.Quorum()
}
