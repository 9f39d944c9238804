package session

import (
	"math"
	"time"

	"railyard/endpoint/session/sched"
)

const (
	// Each part of an operation takes system calls and wakeups, so it has at least partTime of its lane's rate. On a fast lane it need not
	// exceed Config.MinChunk, or cpuPart if the CPU is the limit. On a slow one it is at least 1/slowPartDivisor of MinChunk.
	partTime        = time.Millisecond
	cpuPart         = 1 << 20
	slowPartDivisor = 4
	// Other operations keep the lanes busy too, so parts are as large as if the operation had 1/othersDivisor of their bytes.
	othersDivisor = 4
)

// division divides the unsent bytes of an operation among the lanes that have it queued, so that they finish together. Nothing is assigned
// in advance: it is computed anew for each chunk.
//
// The fields are valid only within decide, and are kept to reuse their memory. Index 0 is the lane that asks.
type division struct {
	lanes    []*Generation
	outlooks []sched.Outlook
	chunks   []uint64 // the size of each lane's next chunk
}

// decide returns the size of the operation's next chunk on g, or else the lane that should take a chunk first.
//
// Invariant: with the same promises, that lane would not leave the operation to another. So lanes do not wake each other without end.
func (d *division) decide(g *Generation, o *Op) (size uint64, other *Generation) {
	if len(o.queuedOn) < 2 {
		return g.chunkSizeFor(o, math.MaxInt64), nil
	}
	d.survey(g, o)
	defer clear(d.lanes)
	left := o.unsentBytes()
	queued := float64(o.size()) * float64(max(g.queue.bulk.len()-1, 0))
	sched.DropLate(d.outlooks, max(float64(o.size()), float64(left)+float64(g.s.lanes.largeInFlight()))+queued)
	d.sizeChunks(o, left)
	first := d.firstOfSooner(left)
	if first == 0 {
		return d.chunks[0], nil
	}
	end := sched.Together(d.outlooks[1:], left)
	for i := 1; i < len(d.lanes); i++ {
		d.lanes[i].queue.promise(uint64(d.outlooks[i].By(end)))
	}
	return 0, d.lanes[first]
}

// survey lists the lanes that may take the operation, with their outlooks.
func (d *division) survey(g *Generation, o *Op) {
	d.lanes = append(d.lanes[:0], g)
	for _, other := range o.queuedOn {
		if other != g && other.takesData() && (!o.Background || !other.yield.paused()) {
			d.lanes = append(d.lanes, other)
		}
	}
	d.outlooks = d.outlooks[:0]
	for _, l := range d.lanes {
		d.outlooks = append(d.outlooks, l.lane.path.Outlook(g.s.now, l.queue.promised, l.room(largeOps) <= 0))
	}
}

// sizeChunks sets each lane's next chunk. Its share is what it can deliver until all lanes together would be done. That is bounded by its
// part of the whole operation, by rate, because a backlog also counts bytes that have arrived: a lane whose Ack came first would take
// too much.
func (d *division) sizeChunks(o *Op, left uint64) {
	allRates := 0.0
	for _, outlook := range d.outlooks {
		allRates += outlook.Rate
	}
	size := float64(o.size())
	end := sched.Together(d.outlooks, left)
	othersInFlight := max(float64(d.lanes[0].s.lanes.largeInFlight())-(size-float64(left)), 0)
	d.chunks = d.chunks[:0]
	for i, l := range d.lanes {
		part := d.outlooks[i].Rate / allRates
		others := othersInFlight + size*float64(max(l.queue.bulk.len()-1, 0))
		share := max(min(d.outlooks[i].By(end), part*size), part*others/othersDivisor)
		d.chunks = append(d.chunks, l.chunkSizeFor(o, uint64(share)))
	}
}

// firstOfSooner returns 0, unless the lanes that would finish their chunks sooner than the one that asks could together deliver all that
// is left by then. It then returns the one that would finish first.
func (d *division) firstOfSooner(left uint64) (first int) {
	// A short remainder counts as a part. A far slower lane would otherwise get a trickle of them, which keeps probes from judging it.
	most := max(left, uint64(d.lanes[0].s.cfg.MinChunk/slowPartDivisor))
	ours := d.outlooks[0].Finish(min(most, d.chunks[0]))
	soonest, together := ours, 0.0
	for i, outlook := range d.outlooks {
		theirs := outlook.Finish(min(most, d.chunks[i]))
		if theirs < ours {
			together += outlook.By(ours)
		}
		if theirs < soonest {
			first, soonest = i, theirs
		}
	}
	if together < float64(left) {
		return 0
	}
	return first
}

// chunkSizeFor returns the size of the operation's next chunk on this generation.
//
// A long share is not cut into equal chunks. Beside small traffic, two whole ones fill the lane. With shorter ones a third would fit, and
// calls would wait behind it.
func (g *Generation) chunkSizeFor(o *Op, share uint64) uint64 {
	if o.reply == replyEarly { // the peer would take zeros for data now, and only a small chunk is copied before its header is written
		return smallOp
	}
	if !o.large() {
		return g.lane.chunkSize()
	}
	n := min(g.lane.largeChunkSize(), (max(share, g.lane.leastPart())+pageSize-1)&^(pageSize-1))
	if g.oneSided { // even a short queue must leave a chunk, and the one after it, long enough for RDMA
		return rdmaChunkSize(o, max(n, min(2*minRDMARead, g.lane.chunkSize())))
	}
	return n
}

// leastPart returns the size of the smallest part that is worth its cost.
func (l *Lane) leastPart() uint64 {
	minChunk := uint64(l.s.cfg.MinChunk)
	if l.Rate == 0 {
		return minChunk
	}
	enough := minChunk
	if l.s.cpu.limits() {
		enough = max(minChunk, cpuPart)
	}
	return min(max(uint64(l.Rate*partTime.Seconds()), minChunk/slowPartDivisor), enough)
}
