package session

import (
	"iter"
	"slices"
	"time"

	"railyard/wire"
)

// An operation passes the transport actor of its rail before it is written, so that middleware on that actor sees it:
//
//	offer ──► offerBatch ──► Offered effect ──► transport actor ──► Accept ──► sendQueue
//
// A large operation, or one from a lone caller, skips the batch.

// maxBatchedOps bounds the operations in one message to a transport actor.
const maxBatchedOps = 1024

// offerBatch collects small operations of one kind, so that they pass the transport actor in a single message.
//
// Invariant: while ops is not empty, the generation's writer has been woken or a read is being parsed. Both end by calling flush.
// Invariant: each operation lists the generation in Op.queuedOn, which keeps its record from being reused.
type offerBatch struct {
	g     *Generation
	ops   []*Op
	spare []*Op // the memory of an earlier batch
}

func (b *offerBatch) add(o *Op) {
	if n := len(b.ops); n == maxBatchedOps || n > 0 && b.ops[0].Kind != o.Kind {
		b.flush(false)
	}
	b.ops = append(b.ops, o)
}

// flush emits one Offered effect for the collected operations, and reports whether there were any.
func (b *offerBatch) flush(inline bool) bool {
	if len(b.ops) == 0 {
		return false
	}
	o := b.ops[0]
	if len(b.ops) == 1 {
		b.ops[0], b.ops = nil, b.ops[:0]
	} else {
		o = &Op{Kind: o.Kind, internal: &internalOp{members: b.ops}}
		b.ops, b.spare = b.spare, nil
	}
	b.g.s.fx.add(Effect{Kind: Offered, Gen: b.g, Op: o, Inline: inline})
	return true
}

// flushReplies offers the replies to the gets that one read has brought, so that they share a write.
func (b *offerBatch) flushReplies() {
	if len(b.ops) > 0 && b.ops[0].Kind == Serve {
		b.flush(b.g.queue.short())
	}
}

// recycle keeps the memory of a batch that has been accepted.
func (b *offerBatch) recycle(ops []*Op) {
	clear(ops)
	b.spare = ops[:0]
}

// discard empties the batch of a fenced generation, so that its operations can be offered elsewhere.
func (b *offerBatch) discard() {
	for _, o := range b.ops {
		o.leaveQueue(b.g)
	}
	b.ops, b.spare = nil, nil
}

// Members returns the operations, with their sizes in bytes, that the Op of an Offered or Withdrawn effect stands for.
// It may be used without the lock, until Accept.
func (o *Op) Members() iter.Seq2[*Op, int] {
	return func(yield func(*Op, int) bool) {
		if !o.isBatch() {
			yield(o, o.size())
			return
		}
		for _, m := range o.internal.members {
			if !yield(m, m.size()) {
				return
			}
		}
	}
}

// offer starts an operation on its way to the generation's send queue.
func (g *Generation) offer(o *Op) {
	s := g.s
	if slices.Contains(o.queuedOn, g) { // g may have left it to a faster lane that has since failed
		g.wake()
		return
	}
	o.enterQueue(g)
	switch n := o.outboundSize(); {
	case o.Kind == LargeMessage: // messages do not pass through the transport actor
		g.enqueue(o)
	case n > s.cfg.MinChunk:
		o.announced = true
		s.fx.add(Effect{Kind: Offered, Gen: g, Op: o})
	case o.Kind == Serve && s.parsing:
		g.batch.add(o)
	case g.loneCaller() && !g.tx.token && !o.isPiece():
		s.fx.add(Effect{Kind: Offered, Gen: g, Op: o, Inline: n <= inlineOp})
	default:
		g.batch.add(o)
		g.wake()
	}
}

// Dispatch takes the write token and offers the collected operations to the transport. It reports whether there were any.
// Fill must follow. Fill also offers them, but too late for its own plan.
func (g *Generation) Dispatch() bool {
	g.tx.acquireToken()
	return g.batch.flush(false)
}

// Accept puts the Op of an Offered effect, which has now passed the transport actor, into the generation's send queue.
func (s *Session) Accept(now time.Duration, g *Generation, o *Op) {
	s.now = now
	if !o.isBatch() {
		g.accept(o)
		return
	}
	for _, m := range o.internal.members {
		g.accept(m)
	}
	g.batch.recycle(o.internal.members)
	o.internal.members = []*Op{} // the memory now belongs to the next batch
}

func (g *Generation) accept(o *Op) {
	if !g.takesData() || !o.needsLane() { // it is not lost: reofferAll runs whenever a lane stops or starts carrying data
		o.leaveQueue(g)
		return
	}
	if o.Kind == Get {
		o.leaveQueue(g)
	} else {
		g.enqueue(o)
	}
	if o.requestDue {
		o.requestDue = false
		o.frames++
		via := g
		if o.outboundSize() > g.s.cfg.MinChunk { // all lanes are offered this put, and the first to accept it may be the slowest
			via = g.s.lanes.pick(0)
		}
		via.sendRequest(o)
	}
}

func (g *Generation) enqueue(o *Op) {
	switch joins := g.queue.addOp(o); {
	case !o.large() && (o.Notify == nil || !o.Notify.Stream):
		g.s.activity.noteSmall(g.s.now, nil)
	case o.Saturated:
	case joins && float64(o.size()) < g.lane.window(): // it would spend more time behind a full window than on its own bytes
		g.s.activity.noteContended(g.s.now)
	}
	g.wake()
}

// sendRequest queues the GetRequest of a get or the Notify of a put. Pending Forgets share the write.
func (g *Generation) sendRequest(o *Op) {
	kind := wire.KindNotify
	if o.Kind == Get {
		kind = wire.KindGetRequest
		if !o.large() && !o.isPiece() {
			g.s.activity.noteSmall(g.s.now, nil)
		}
	}
	g.queue.addCounted(item{op: o, kind: kind, frames: 1})
	g.s.forgets.sendOn(g)
	g.wake()
}
