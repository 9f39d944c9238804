package session

import "time"

// This file: which lane takes the next piece of an operation that several lanes could carry.

// addBulk lets each offered operation give a chunk while the lane has room for it and would not be the last to finish.
//
// What it leaves to another lane is in that lane's way from then on: so a slow lane takes a part of what the fast one would only
// come to later, and goes on being measured.
//
// Invariant: a lane that leaves an operation to another one wakes it, where it has room; one that becomes full wakes those
// that had left something to it. So no operation waits for a lane that has no reason to look.
func (f *filler) addBulk() {
	g := f.g
	limit := g.lane.bulkLimit()
	took, passed := false, 0
	g.s.forgetPromises()
	for i := 0; i < g.queue.offers.len() && !f.full() && g.out.bulk < limit && g.out.chunks < maxChunksInFlight && passed < maxKeyWaits; {
		o := *g.queue.offers.at(i)
		if !o.unsent() {
			if i > 0 { // only the front can be popped; what is behind waits its turn
				i++
				continue
			}
			g.queue.offers.pop()
			o.off(g)
			continue
		}
		shared := len(o.on) > 1 // the others do not see what is planned here
		if shared && f.size >= sharedWritePlan {
			break
		}
		if other := g.sooner(o); other != nil {
			if other.out.bulk < other.lane.bulkLimit() {
				g.s.wake(other)
			}
			i++
			continue
		}
		switch way, m := f.chooseTransfer(o); way {
		case transferInStream:
			f.addChunk(o, true)
			took = true
		case transferByRDMA:
			f.closeGroup()
			f.addRDMAWrite(o, m)
			took = true
		case waiting:
			i++
			passed++
			continue
		case transferRefused:
			continue
		}
		if shared && f.size >= maxWritePlan { // what is left of it is theirs
			i++
		}
	}
	f.closeGroup()
	if took && g.out.bulk >= limit {
		g.share()
	}
}

// forgetPromises begins a new look at what each lane is left.
func (s *Session) forgetPromises() {
	for _, l := range s.lanes {
		if l != nil && l.current != nil {
			l.current.queue.promised = 0
		}
	}
}

// share wakes the lanes that may take what this one, now full, has left.
func (g *Generation) share() {
	for _, o := range g.queue.offers.all() {
		if !o.unsent() {
			continue
		}
		for _, other := range o.on {
			if other != g && other.takesData() && other.out.bulk < other.lane.bulkLimit() {
				g.s.wake(other)
			}
		}
		return
	}
}

// A lane that carries LaneBulk in less than ahead may have more under way, up to bulkFactor times as much, so that its writer seldom
// stops; while small things go to the peer, which wait behind it, that is interactiveBulkTime and interactiveBulkFactor.
const (
	ahead                 = 4 * time.Millisecond
	bulkFactor            = 8
	interactiveBulkTime   = 1600 * time.Microsecond
	interactiveBulkFactor = 4
	silence               = 100 * time.Millisecond // so long after the last of them
)

// interactive tells whether small things go to the peer.
func (s *Session) interactive() bool { return s.smallAt != 0 && s.now-s.smallAt <= silence }

// bulkLimit is how many bulk bytes may be under way on the lane: a few milliseconds of its rate, so that what is stuck with it
// is little and what is urgent waits briefly.
func (l *Lane) bulkLimit() int {
	cfg := &l.s.cfg
	n := l.path.Window(l.Rate)
	if l.Rate == 0 {
		n = float64(4 * cfg.MinChunk)
	}
	most, during, times := float64(cfg.LaneBulk), ahead, float64(bulkFactor)
	if l.s.interactive() {
		during, times = interactiveBulkTime, interactiveBulkFactor
	}
	most = min(max(most, l.Rate*during.Seconds()), most*times)
	return int(min(max(n, float64(2*cfg.MinChunk)), most))
}

// smallLimit is how many bytes of messages, or of small operations, may be in flight on the lane.
func (l *Lane) smallLimit() int { return max(int(l.path.Window(l.Rate)), 2*l.s.cfg.MinChunk) }

// minShare is the least that an operation is divided into for the sake of its lanes: so many bytes are worth a call of their own.
const minShare = 1 << 20

// chunk is the size of one chunk on the lane: the largest where it is fast, a few milliseconds where it is slow. A lane that
// was never measured may be slow: a chunk that takes longer than the silence limit would be cut off each time.
func (l *Lane) chunk() uint64 {
	cfg := &l.s.cfg
	n := uint64(l.Rate*0.004) &^ 4095
	return min(max(n, uint64(cfg.MinChunk)), uint64(cfg.MaxChunk))
}

// piece is the size of the next chunk of the operation on the generation's lane. Where it is the only one and several lanes carry it, it is
// divided among them.
func (g *Generation) piece(o *Op) uint64 {
	n := g.lane.chunk()
	if g.queue.offers.len() == 1 && len(o.on) > 1 {
		n = min(n, max(uint64(o.size()/len(o.on)), minShare))
	}
	if g.card != nil {
		return rdmaChunkSize(o, n)
	}
	return n
}

// sooner gives another lane that knows of the operation and would be through with all that is left of it, and with what was
// left to it before, when this one were through with one more chunk; nil: there is none. The lane that would be first never
// gives one, so somebody always goes on.
func (g *Generation) sooner(o *Op) *Generation {
	if len(o.on) < 2 {
		return nil
	}
	left := o.left()
	mine := g.lane.path.Finish(min(left, g.lane.chunk()))
	for _, other := range o.on {
		if other == g || !other.takesData() {
			continue
		}
		if other.lane.path.Finish(other.queue.promised+left) < mine {
			other.queue.promised += left
			return other
		}
	}
	return nil
}

// left is how many bytes wait to be taken.
func (o *Op) left() uint64 {
	n := uint64(o.size()) - o.next
	for _, r := range o.returned() {
		n += r.n
	}
	return n
}

// contiguous returns the most that the next take can return.
func (o *Op) contiguous() uint64 {
	next := span{at: o.next, n: uint64(o.size())}
	if returned := o.returned(); len(returned) > 0 {
		next = returned[len(returned)-1]
	}
	data, _ := o.from(next.at)
	return min(next.n, uint64(len(data)))
}

// take cuts the next chunk of at most limit bytes off the operation.
func (o *Op) take(limit uint64) span {
	if o.vector != nil {
		limit = min(limit, o.contiguous())
	}
	if k := len(o.returned()); k > 0 {
		r := &o.setbacks.returned[k-1]
		if r.n <= limit {
			o.setbacks.returned = o.setbacks.returned[:k-1]
			return *r
		}
		p := span{at: r.at, n: limit}
		*r = span{at: r.at + limit, n: r.n - limit}
		return p
	}
	p := span{at: o.next, n: min(uint64(o.size())-o.next, limit)}
	o.next += p.n
	if o.size() == 0 {
		o.emptyTaken = true
	}
	return p
}
