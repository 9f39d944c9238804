package judge

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"railyard/test/nodes/releases/internal/history"
	"railyard/test/nodes/releases/internal/program"
)

const (
	// perRail is the heap that each end of a rail may take, and perNode what a node needs without peers.
	perRail = 512 * program.KiB
	perNode = 512 * program.KiB
	// A session keeps up to spareBytes of buffers for reuse, for spareTime after its last message.
	// A buffer takes at least leastBuffer, however small its message is.
	spareBytes  = 20 * program.MiB
	leastBuffer = 40 * program.KiB
	spareTime   = 10 * time.Second
)

func (r *run) checkMemory() {
	for node := range r.Nodes {
		if r.ours(node) {
			r.checkReceiver(node)
			r.checkSender(node)
		}
	}
	for _, sample := range r.h.Heap {
		if limit := r.heapLimit(sample.At); sample.Bytes > limit {
			r.report(Hoards, "the heap is %s at %v, where the open messages and the sessions explain %s",
				program.Size(sample.Bytes), sample.At, program.Size(limit))
		}
	}
}

// checkReceiver bounds a node's unprocessed messages. A peer adds a window if it has been silent with its credit.
func (r *run) checkReceiver(node int) {
	peak, limit := r.atNode[node].peak(), r.MaxMemory()/8*9
	for peer := range r.Nodes {
		p := pair{peer, node}
		if overlaps(r.outages(p), span{0, peak.at}) {
			limit += min(r.ofPair[p].peak().bytes, r.Window())
		}
	}
	if peak.bytes > limit {
		r.report(Hoards, "the actors of node %d have a backlog of %s at %v", node, program.Size(peak.bytes), peak.at)
	}
}

// checkSender checks that senders wait. For each actor a node accepts half of a window, and one message. More would be lost if its
// Shutdown ran out of time. What it accepts once that has begun would otherwise be refused, and does not count.
func (r *run) checkSender(node int) {
	for peer := range r.Nodes {
		p := pair{node, peer}
		if r.byPair[p] == nil || r.h.Nodes[peer].Back != 0 { // each of the peer's processes has a window
			continue
		}
		largest, holdings := 0, make(map[string][]holding)
		for _, m := range r.byPair[p] {
			if m.Accepted() && m.Returned < cmp.Or(r.h.Nodes[node].Leaving, never) && m.Actor != "" && m.Op != program.Stream {
				largest = max(largest, m.Size)
				held := span{m.Returned, r.released(m)}
				if leaving := r.h.Nodes[peer].Leaving; leaving != 0 && m.Arrived != 0 { // its window may end before it is processed
					held.to = min(held.to, max(leaving, m.Arrived))
				}
				if m.Failed != 0 { // its room is free just before its report
					held.to -= instant
				}
				holdings[m.Actor] = append(holdings[m.Actor], holding{held, m.Size})
			}
		}
		for _, actor := range slices.Sorted(maps.Keys(holdings)) {
			limit := r.Window()/16*9 + largest
			if r.pooled(r.byMailbox[mailbox{peer, actor}][0]) { // a node can only estimate whose messages a router's routees hold
				limit = r.Window()
			}
			if r.mayOverflow(p, actor) {
				limit += r.Window()/2 + r.MaxOverflow()
			}
			if peak := newLevel(holdings[actor]).peak(); peak.bytes > limit {
				r.report(Hoards, "node %d has accepted %s for %d/%s at %v, which are not processed",
					node, program.Size(peak.bytes), peer, actor, peak.at)
			}
		}
	}
}

// mayOverflow reports whether a node may take a wait for an actor to be part of a cycle. Its own actors have a backlog, and the peer
// sends messages too, is too old to say whether it does, or has an actor that is nearly stuck. A SendWait ends any such wait.
func (r *run) mayOverflow(p pair, actor string) bool {
	sends := func(m *history.Message) bool { return m.Op != program.Reply }
	nearlyStuck := func(m *history.Message) bool { return cmp.Or(m.Done, r.h.End)-m.Started >= stuckAfter-2*prompt }
	return r.atNode[p.from].peak().bytes > 0 && (r.SendWait != 0 || !r.ours(p.to) || slices.ContainsFunc(r.bySender[p.to], sends) ||
		slices.ContainsFunc(r.longWork[mailbox{p.to, actor}], nearlyStuck))
}

// released returns when a message stopped taking memory.
func (r *run) released(m *history.Message) time.Duration {
	if m.Arrived != 0 {
		return processed(r.h, m)
	}
	if m.Op == program.Reply && m.Failed != 0 { // its node keeps it, although a caller that has crashed no longer waits
		return m.Failed
	}
	return r.settled(m)
}

// heapLimit returns what the heap of all nodes may be. The other two checks bound the open messages, and this one what they really take.
func (r *run) heapLimit(at time.Duration) int {
	open, limit := 0, len(r.Nodes)*perNode
	for _, m := range r.all {
		if m.Offered > at {
			break
		}
		if r.released(m) > at-prompt {
			open += m.Size + overhead
		}
		if unconfirmed := (span{m.Offered, r.settled(m) + prompt}); unconfirmed.contains(at) || r.heldUp(m, at) {
			open += m.Size + overhead
		}
	}
	for p := range r.byPair {
		limit += r.spare(p, at)
		if p.from < p.to || r.byPair[pair{p.to, p.from}] == nil {
			limit += 2 * r.Rails * perRail
		}
	}
	for _, f := range r.Flows {
		switch {
		case f.Op == program.Stream && !f.Redials:
			limit += 2 * r.StreamWindow()
		case f.Op == program.Get:
			limit += f.Size
		}
	}
	return limit + open/4*5
}

// spare returns how much a sender may keep in buffers of messages that have arrived.
func (r *run) spare(p pair, at time.Duration) (bytes int) {
	busySince := at - spareTime
	for _, s := range r.interruptions(p) { // a session that is looking for its peer is not idle
		if overlaps([]span{s}, span{at - spareTime, at}) {
			busySince = min(busySince, s.from-spareTime)
		}
	}
	for _, m := range r.byPair[p] {
		if m.Arrived != 0 && m.Arrived <= at && (m.Arrived > busySince || !r.ours(p.from, p.to)) {
			bytes += max(m.Size, leastBuffer)
		}
	}
	return min(bytes, spareBytes)
}

// heldUp reports whether a message had just arrived when its confirmation was cut off, and the interruption lasts at that time.
func (r *run) heldUp(m *history.Message, at time.Duration) bool {
	return m.Arrived != 0 && slices.ContainsFunc(r.interruptions(pairOf(m)), func(s span) bool {
		return s.contains(at) && m.Arrived > s.from-prompt
	})
}
