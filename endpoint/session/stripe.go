package session

import "time"

// A large operation is queued on every lane that carries data, and each lane takes chunks from it as fast as it can send them. This file
// decides how much a lane takes.

// maxKeyWaits bounds how many operations one plan skips because they wait for a remote key.
const maxKeyWaits = 256

// addBulk plans chunks of the queued operations until the lane is full. It skips an operation that another lane would finish sooner, and
// counts those bytes against that lane for the rest of this plan. A slow lane therefore takes work that the fast one would reach only
// later, and its rate keeps being measured.
//
// Invariant: a lane that leaves an operation to another wakes it if that has capacity, and a lane that becomes full wakes the others.
// So no operation waits for a writer that is asleep.
func (p *writePlan) addBulk() {
	g := p.g
	limit := g.lane.bulkLimit()
	added, skipped := false, 0
	for other := range g.s.lanes.live() {
		other.queue.clearPromises()
	}
	for i := 0; i < g.queue.bulk.len() && !p.full() && g.out.bulk < limit && g.out.chunks < maxChunksInFlight && skipped < maxKeyWaits; {
		o := g.queue.bulk.get(i)
		if !o.hasUnsent() {
			if i == 0 {
				g.queue.popBulk().leaveQueue(g)
			} else {
				i++ // it is removed when it reaches the front
			}
			continue
		}
		shared := len(o.queuedOn) > 1
		if shared && p.size >= sharedWritePlan {
			break
		}
		if other := p.leaveToFaster(o); other != nil {
			other.wakeIfNotFull()
			i++
			continue
		}
		switch method, key := p.chooseTransfer(o); method {
		case transferInStream:
			p.addChunk(o, true)
		case transferByRDMA:
			p.closeGroup()
			p.addRDMAWrite(o, key)
		case transferLater:
			i++
			skipped++
			continue
		case transferRefused:
			continue
		}
		added = true
		if shared && p.size >= maxWritePlan { // the other lanes get the remainder
			i++
		}
	}
	p.closeGroup()
	if added && g.out.bulk >= limit {
		p.wakeOtherLanes()
	}
}

// leaveToFaster looks for another lane that would finish all that remains of the operation before this one would finish one more chunk.
// It promises the operation to that lane and returns it, or returns nil. The lane that would finish first always gets nil.
func (p *writePlan) leaveToFaster(o *Op) *Generation {
	if len(o.queuedOn) < 2 {
		return nil
	}
	g, left := p.g, o.unsentBytes()
	ours := g.lane.path.Finish(min(left, g.lane.chunkSize()))
	for _, other := range o.queuedOn {
		if other != g && other.takesData() && other.lane.path.Finish(other.queue.promised+left) < ours {
			other.queue.promise(left)
			return other
		}
	}
	return nil
}

// wakeOtherLanes wakes the lanes that share the first unfinished operation. They may have left it to this lane, which is now full.
func (p *writePlan) wakeOtherLanes() {
	for _, o := range p.g.queue.bulk.all() {
		if !o.hasUnsent() {
			continue
		}
		for _, other := range o.queuedOn {
			if other != p.g && other.takesData() {
				other.wakeIfNotFull()
			}
		}
		return
	}
}

// wakeIfNotFull wakes the writer if it could add bulk. A full lane is woken by its next Ack.
func (g *Generation) wakeIfNotFull() {
	if g.out.bulk < g.lane.bulkLimit() {
		g.wake()
	}
}

// A fast lane would drain Config.LaneBulk before its writer runs again, so it may have bulkTime of its rate in flight, up to bulkFactor
// times LaneBulk. Small messages and operations queue behind that bulk, so lower limits apply while there are any.
const (
	bulkTime              = 4 * time.Millisecond
	bulkFactor            = 8
	interactiveBulkTime   = 1600 * time.Microsecond
	interactiveBulkFactor = 4
)

// bulkLimit returns how many bytes of bulk may be in flight on the lane. It is a few milliseconds of the lane's rate, so that a failure
// strands little data and urgent frames wait only briefly.
func (l *Lane) bulkLimit() int {
	cfg := &l.s.cfg
	window := l.path.Window(l.Rate)
	if l.Rate == 0 {
		window = float64(4 * cfg.MinChunk)
	}
	base, period, factor := float64(cfg.LaneBulk), bulkTime, float64(bulkFactor)
	if l.s.activity.interactive(l.s.now) {
		period, factor = interactiveBulkTime, interactiveBulkFactor
	}
	ceiling := min(max(base, l.Rate*period.Seconds()), base*factor)
	return int(min(max(window, float64(2*cfg.MinChunk)), ceiling))
}

// smallLimit returns how many bytes of messages, or of small operations, may be in flight on the lane.
func (l *Lane) smallLimit() int { return max(int(l.path.Window(l.Rate)), 2*l.s.cfg.MinChunk) }

// chunkSize returns 4 ms of the lane's rate in whole pages, within the configured bounds. An unmeasured lane gets the minimum: on a slow
// path a large chunk would delay pings for so long that the connection would be declared dead every time.
func (l *Lane) chunkSize() uint64 {
	cfg := &l.s.cfg
	n := uint64(l.Rate*0.004) &^ 4095
	return min(max(n, uint64(cfg.MinChunk)), uint64(cfg.MaxChunk))
}

// minShare is the smallest part into which an operation is divided just to use several lanes. Less is not worth a system call.
const minShare = 1 << 20

// chunkSizeFor returns the size of the operation's next chunk on this generation. A lone operation is divided evenly among its lanes.
func (g *Generation) chunkSizeFor(o *Op) uint64 {
	n := g.lane.chunkSize()
	if g.queue.bulk.len() == 1 && len(o.queuedOn) > 1 {
		n = min(n, max(uint64(o.size()/len(o.queuedOn)), minShare))
	}
	if g.oneSided {
		return rdmaChunkSize(o, n)
	}
	return n
}
