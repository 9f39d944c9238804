package session

import (
	"iter"
	"slices"
	"time"
)

// batch collects small operations of one kind that will share a message to a transport.
//
// Invariant: while it is not empty, the generation's writer has been woken or a read is being parsed; both end in dispatch.
// Invariant: an operation lists the generation in Op.on from offer until it leaves the write queue, so its record is not reused.
type batch struct {
	ops   []*Op
	spare []*Op // memory for the next ops
}

// members is the User of an Op that stands for a dispatched batch.
type members []*Op

// maxBatchedOps bounds the operations in one message.
const maxBatchedOps = 1024

// Members returns the operations, with their sizes in bytes, that the Op of an Offered or Withdrawn effect stands for.
// It may be used without the lock, until Accept.
func (o *Op) Members() iter.Seq2[*Op, int] {
	return func(yield func(*Op, int) bool) {
		all, ok := o.User.(members)
		if !ok {
			all = members{o}
		}
		for _, m := range all {
			if !yield(m, m.size()) {
				return
			}
		}
	}
}

// pending reports whether the operation has anything left to hand to a lane.
func (o *Op) pending() bool { return o.unsent() || o.requestDue && !o.ended && !o.canceling }

// outbound returns the bytes of payload that this side sends.
func (o *Op) outbound() int {
	if o.Kind == Get {
		return 0
	}
	return o.size()
}

// offer sends an operation on its way to the generation's transport.
func (s *Session) offer(g *Generation, o *Op) {
	if slices.Contains(o.on, g) { // g may have left it to a lane that has since failed
		s.wake(g)
		return
	}
	o.enter(g)
	switch n := o.outbound(); {
	case o.Kind == LargeMessage: // messages do not pass through the transport actor
		s.queue(g, o)
	case n > s.cfg.MinChunk:
		o.told = true
		s.effect(Effect{Kind: Offered, Gen: g, Op: o})
	case o.Kind == Serve && s.parsing:
		g.collect(o)
	case g.idle() && !g.tx.token && !o.piece:
		s.effect(Effect{Kind: Offered, Gen: g, Op: o, Inline: n <= inlineOp})
	default:
		g.collect(o)
		s.wake(g)
	}
}

func (g *Generation) collect(o *Op) {
	b := &g.queue.unsent
	if n := len(b.ops); n == maxBatchedOps || n > 0 && b.ops[0].Kind != o.Kind {
		g.dispatch(false)
	}
	b.ops = append(b.ops, o)
}

// Dispatch takes the write token and offers the collected operations to the transport. It reports whether there were any.
// Fill must follow. Fill also offers them, but too late for its own plan.
func (g *Generation) Dispatch() bool {
	g.tx.token = true
	return g.dispatch(false)
}

func (g *Generation) dispatch(inline bool) bool {
	b := &g.queue.unsent
	if len(b.ops) == 0 {
		return false
	}
	o := b.ops[0]
	if len(b.ops) == 1 {
		b.ops[0], b.ops = nil, b.ops[:0]
	} else {
		o = &Op{Kind: o.Kind, User: members(b.ops)}
		b.ops, b.spare = b.spare, nil
	}
	g.s.effect(Effect{Kind: Offered, Gen: g, Op: o, Inline: inline})
	return true
}

// dispatchAnswers offers the answers to the gets that one read has brought.
func (s *Session) dispatchAnswers() {
	for _, l := range s.lanes {
		if l == nil || l.current == nil {
			continue
		}
		if g := l.current; len(g.queue.unsent.ops) > 0 && g.queue.unsent.ops[0].Kind == Serve {
			g.dispatch(g.queue.brief())
		}
	}
}

// Accept puts the Op of an Offered effect into the generation's write queue: it has passed the transport.
func (s *Session) Accept(now time.Duration, g *Generation, o *Op) {
	s.now = now
	all, ok := o.User.(members)
	if !ok {
		s.accept(g, o)
		return
	}
	for _, m := range all {
		s.accept(g, m)
	}
	clear(all)
	g.queue.unsent.spare, o.User = all[:0], members(nil)
}

func (s *Session) accept(g *Generation, o *Op) {
	if !g.takesData() || !o.pending() { // reoffer runs whenever a lane stops or starts carrying
		o.off(g)
		return
	}
	if o.Kind == Get {
		o.off(g)
	} else {
		s.queue(g, o)
	}
	if o.requestDue {
		o.requestDue = false
		o.out++
		if o.outbound() > s.cfg.MinChunk { // every carrier is offered this put, and the first to accept may be the farthest
			g = s.best(0)
		}
		s.putRequest(g, o)
	}
}

func (s *Session) queue(g *Generation, o *Op) {
	if o.small() {
		g.queue.small.push(o)
		s.smallAt = s.now
	} else {
		g.queue.offers.push(o)
	}
	s.wake(g)
}
