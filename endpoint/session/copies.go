package session

import (
	"cmp"
	"slices"

	"railyard/wire"
)

// With feature.Copies, the small batches of a late generation are sent again on another, and the receiver drops the messages that it
// already has (rule 31). The original stays where it is, and is acknowledged or rerouted as usual.
//
// A flush and a change of channel rely on a released message having been delivered. But the peer may acknowledge a duplicate while
// another reader is still delivering the first arrival. It flags such an Ack as contested, and the segment then waits for its other Acks.

const (
	// maxSmallFlow is the most bytes that a channel may have outstanding for its batches to be copied or diverted. More is bulk.
	maxSmallFlow = 2 * segmentSize
	// A copy needs no witness if recent traffic has paid for it, with copyCost bytes for each of its own.
	copyCost = 256
	// maxCopySavings bounds the traffic that counts towards later copies.
	maxCopySavings = maxSmallFlow * copyCost
	// With a witness, copies may be 1/copyPart of all that the session has sent. A session with little traffic would then get none,
	// so it goes on while the earlier copies are within 1/sparseCopyPart. More than fewMessages then need manyAnswers in a row.
	// Such a round may end above that share only while pings are prompt: a busy peer answers any number of them in the end.
	copyPart       = 128
	sparseCopyPart = 32
	fewMessages    = 8
	manyAnswers    = 4
)

// copyState links a segment and its copies.
type copyState struct {
	original *segment   // set in a copy, which is in no queue of its channel
	copies   []*segment // those that are neither acknowledged nor lost with their generation

	copyBegun  bool // a copy of its messages has been handed to a transport
	contested  bool // one of its Acks does not show that its messages were delivered
	confirmed  bool // it or a copy has been acknowledged in full, and not contested
	superseded bool // a copy was first, so the channel no longer counts it, although its generation does
}

// awaitsCopies reports whether a reader of the peer may still be delivering from a copy.
func (c *copyState) awaitsCopies() bool { return len(c.copies) > 0 && !c.confirmed }

// dropCopiesOn forgets the copies on a settled generation.
func (c *copyState) dropCopiesOn(g *Generation) {
	c.copies = slices.DeleteFunc(c.copies, func(twin *segment) bool { return twin.gen == g })
}

// transmitted reports whether the peer may receive the segment's messages.
func (seg *segment) transmitted() bool { return seg.begun || seg.copyBegun }

// markBegun records that a transport has taken the segment. The messages of a copy may have been rerouted into new segments by now.
func (seg *segment) markBegun() {
	seg.begun = true
	if seg.original == nil {
		return
	}
	for _, other := range seg.channel.flight.all() {
		if other.number < seg.number+uint64(seg.count) && seg.number < other.number+uint64(other.count) {
			other.copyBegun = true
		}
	}
}

// needsCopy reports whether the segment is unacknowledged, and has no copy on a prompt generation.
func (seg *segment) needsCopy() bool {
	return seg.acked < seg.count && !slices.ContainsFunc(seg.copies, func(twin *segment) bool { return twin.gen.prompt() })
}

// strandedOn returns the small channels' segments on g that need a copy, and their size.
func (t *channelSet) strandedOn(g *Generation) (list []*segment, size uint64) {
	for _, c := range t.list {
		if !c.small() {
			continue
		}
		for _, seg := range c.flight.all() {
			if seg.gen == g && seg.needsCopy() {
				list = append(list, seg)
				size += seg.frameSize()
			}
		}
	}
	return list, size
}

func (c *channel) small() bool { return c.assigned+c.unassigned <= maxSmallFlow }

// copier gets small batches past late generations, and limits what that adds to the traffic.
type copier struct {
	s      *Session
	via    *Lane  // the latest way around a late lane, found by either end; may be nil
	paidAt uint64 // the value of Stats.BytesOut at which all copies are paid for
	copied uint64 // bytes, since a late generation last failed
}

// tick copies what waits on late generations.
func (k *copier) tick() {
	for g := range k.s.lanes.live() {
		if g.wait.expire(g) {
			k.pass(g)
			k.s.channels.assignAll() // batches may have waited for room on g
		}
	}
}

// pass sends one round of copies for a late generation. A busy process makes its lanes late too, and soon uses up the savings. Further
// copies need evidence that only the lane is at fault.
func (k *copier) pass(late *Generation) {
	s := k.s
	g := s.lanes.bestBypass(late, 0)
	if g == nil {
		return
	}
	k.via = g.lane
	segments, size := s.channels.strandedOn(late)
	if size == 0 {
		return
	}
	sent := s.stats.BytesOut
	paidAt := max(k.paidAt, sent-min(sent, maxCopySavings)) + size*copyCost
	if paidAt > sent {
		answers, allowed := k.answersNeeded(segments, size)
		if !allowed {
			return
		}
		g = late.wait.seekWitness(late, answers)
		if g == nil {
			return
		}
	}
	k.via, k.paidAt = g.lane, paidAt
	k.copied += size
	for _, seg := range segments {
		k.send(seg, g)
	}
}

// answersNeeded returns how many pings a witness must answer for a round of copies that is not paid for, and whether that suffices.
func (k *copier) answersNeeded(segments []*segment, size uint64) (answers int, allowed bool) {
	sent, messages := k.s.stats.BytesOut, 0
	for _, seg := range segments {
		messages += seg.count
	}
	switch {
	case k.copied+size <= sent/copyPart:
		return 1, true
	case k.copied > sent/sparseCopyPart:
		return 0, false
	case messages <= fewMessages:
		return 1, true
	case k.copied+size > sent/sparseCopyPart && k.s.lanes.pingDelay() > maxAckSlack:
		return 0, false
	default:
		return manyAnswers, !slices.ContainsFunc(segments, (*segment).floods)
	}
}

// send queues a copy of a segment on g. It is encoded anew, because names are defined for one connection only.
func (k *copier) send(seg *segment, g *Generation) {
	s := k.s
	seg.close()
	twin := s.channels.newSegment(seg.channel, seg.number+uint64(seg.released))
	for _, m := range seg.unreleased() {
		twin.add(&m)
	}
	if twin.size+twin.names > wire.MaxBatchBody { // the table has started afresh, and each message now has its names in full
		return
	}
	twin.gen, twin.original = g, seg
	seg.copies, seg.aliased = append(seg.copies, twin), true
	g.wait.expect(g)
	g.queue.addSegment(twin)
	g.addMessages(twin.count, twin.size)
	g.wake()
	s.stats.CopiedBytes += twin.frameSize()
}

func (seg *segment) frameSize() uint64 { return uint64(wire.HeaderSize + seg.size) }

// noteFailed cancels the debt once a late generation has failed, because its messages had to be sent again in any case.
func (k *copier) noteFailed(g *Generation) {
	if g.wait.late {
		k.paidAt = min(k.paidAt, k.s.stats.BytesOut)
		k.copied = 0
	}
}

// noteOvertaken records that the peer's copy has arrived on g, and its original on that rail has not. Our replies then avoid the rail
// at once, or a call would wait twice.
func (k *copier) noteOvertaken(g *Generation, rail wire.RailID) {
	if l := k.s.lanes.find(rail); l != nil && l != g.lane && l.current != nil {
		l.current.wait.noteOvertaken(l.current)
		k.via = g.lane
	}
}

// divert returns the generation for a small batch that the scheduler has given to the late generation g.
func (k *copier) divert(g *Generation) *Generation {
	if k.via != nil && k.via.current.prompt() {
		return k.via.current
	}
	return cmp.Or(k.s.lanes.bestBypass(g, 0), g)
}

// ackCopy records that the peer has applied all of a copy. Unless that is contested, it stands for the Ack of the original.
func (t *channelSet) ackCopy(twin *segment) {
	seg, c := twin.original, twin.channel
	seg.copies = slices.DeleteFunc(seg.copies, func(other *segment) bool { return other == twin })
	seg.confirmed = seg.confirmed || !twin.contested
	if seg.confirmed && seg.acked < seg.count {
		c.overtaken += seg.count - seg.acked
		c.assigned -= seg.size
		if !seg.begun {
			t.noteWritten(seg)
		}
		seg.acked, seg.superseded = seg.count, true
	}
	t.s.pool.putSegment(twin)
	t.release(c)
}
