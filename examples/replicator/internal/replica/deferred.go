package replica

import "slices"

// A verification must keep a long path full, yet a client's write may wait for only a few reads. So the primary sends many comparisons
// ahead, and the member defers them: it passes only MaxUpkeep at a time to its disk, and lets later records go first.
//
// A deferred comparison is void once a record has changed its extent. The member reports it as overtaken, and the primary repeats it as a
// CheckItem, which keeps its place in the stream. So a verification also covers an extent that is written all the time.

// maxDeferred is how many comparisons a primary sends ahead. Extents of 64 KiB make that 16 MiB for each round trip.
const maxDeferred = 256

// compared says how far a member is with the deferred comparisons of a stream. It follows the Differs of each that it counts.
type compared struct {
	epoch, stream uint64
	count         uint64   // that have ended or were overtaken, in total
	overtaken     []uint64 // extents, since the previous message
}

// comparisons are the deferred ones of an incoming stream.
//
// Invariant: no record that follows a waiting comparison in the stream has changed its extent.
type comparisons struct {
	waiting   []Check  // without tickets
	running   []uint64 // tickets
	ended     uint64
	reported  uint64
	overtaken []uint64
}

// overtake drops the waiting comparisons of the extents that a record changes.
func (q *comparisons) overtake(h Header, extentSize uint64) {
	q.waiting = slices.DeleteFunc(q.waiting, func(c Check) bool {
		changed := h.overlaps(c.Extent*extentSize, extentSize)
		if changed {
			q.overtaken = append(q.overtaken, c.Extent)
			q.ended++
		}
		return changed
	})
}

// carriedOut ends the running comparisons up to a ticket.
func (q *comparisons) carriedOut(ticket uint64) {
	for len(q.running) > 0 && q.running[0] <= ticket {
		q.running = q.running[1:]
		q.ended++
	}
}

// deferComparison takes a deferredItem. It reports whether the primary has kept to its limit.
func (m *Member) deferComparison(item Item) bool {
	q := &m.in.comparisons
	q.waiting = append(q.waiting, Check{Extent: item.Extent, Sum: item.Sum, Stream: m.in.id})
	m.startComparisons()
	return len(q.waiting) <= maxAhead
}

func (m *Member) startComparisons() {
	q := &m.in.comparisons
	for len(q.waiting) > 0 && len(q.running) < MaxUpkeep {
		c := q.waiting[0]
		q.waiting = q.waiting[1:]
		c.Ticket = m.ticket()
		q.running = append(q.running, c.Ticket)
		m.emit(c)
	}
}

func (m *Member) reportComparisons() {
	id, q := m.in.id, &m.in.comparisons
	if q.ended > q.reported {
		m.send(id.Peer, compared{id.Epoch, id.Number, q.ended, q.overtaken})
		q.reported = q.ended
		q.overtaken = nil
	}
}

// defersNext reports whether the next job is a deferred comparison.
func (x *peer) defersNext() bool {
	return !x.filling && len(x.repairs) == 0
}

// comparing reports whether the member has yet to end some deferred comparisons.
func (x *peer) comparing() bool { return x.compared < x.deferred }

func (x *peer) comparisonsEnded(c compared) {
	if c.count <= x.compared || c.count > x.deferred {
		return
	}
	x.compared = c.count
	x.moved = x.p.m.now
	for _, extent := range c.overtaken {
		if x.audit.complete { // otherwise the verification was stopped
			x.putFirst(job{extent: extent, check: true, repair: true})
		}
	}
	x.pump()
}
