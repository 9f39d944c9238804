package session

import (
	"errors"
	"slices"
	"time"

	"railyard/internal/base/cause"
	"railyard/rma"
	"railyard/wire"
)

var (
	errCancelUnconfirmed = rma.Unknown(errors.New("the peer did not confirm the cancel in time"))
	errCanceledEarly     = cause.New("canceled before its first byte", rma.ErrCanceled)
)

// This file is the initiator's side of cancellation (rule 14); tombstone.go is the target's. Once a frame of a put has been written, only
// the target can tell whether the put was canceled in time, so we send a Cancel and wait for its Verdict. A get ends at once, and
// its Cancel follows only to stop the reply.

// Cancel stops an operation. It ends with rma.ErrCanceled, or with the outcome that it had reached before the target learned of the cancel.
// Each generation that has work of it gets one Withdrawn effect.
func (s *Session) Cancel(now time.Duration, o *Op) {
	s.now = now
	s.ops.cancel(o)
}

// Abandon ends an operation with rma.ErrOutcomeUnknown, for a caller that cannot wait for the target's Verdict any longer. Its memory is
// released, but bytes already sent may still be stored until the region is revoked or the next epoch begins (rule 15). A Cancel that was
// sent is still repeated until the target answers. If nothing of the operation has been sent, it is simply canceled.
func (s *Session) Abandon(now time.Duration, o *Op) {
	s.now = now
	s.ops.abandon(o)
}

// Withdraw is the transport's answer to a Withdrawn effect. It takes the operation out of the generation's queue, and
// sends its Cancel there.
func (s *Session) Withdraw(now time.Duration, g *Generation, o *Op) {
	s.now = now
	o.leaveQueue(g)
	if c := s.cancels.open[o.ID]; c != nil && c.op == o && g.live() {
		g.sendControl(control{cancel: c})
		g.wake()
	}
}

func (t *operations) cancel(o *Op) {
	if o.stopped() {
		return
	}
	if o.Kind == Get || !o.begun && o.pins == 0 { // it cannot change the target's memory, so no answer is awaited
		t.withdraw(o)
		t.finishCanceled(o, rma.ErrCanceled)
		return
	}
	o.startCancel()
	t.withdraw(o)
	if o.pins == 0 {
		t.s.cancels.send(o)
	}
}

// withdraw tells each transport that has work of the operation about its cancellation.
func (t *operations) withdraw(o *Op) {
	for g := range t.s.lanes.generations() {
		if !g.life.fenced() && (slices.Contains(o.queuedOn, g) || g.out.lastFrameOf(o) > 0) {
			g.batch.flush(false) // the transport must see the operation before its cancellation
			o.announced = true
			t.s.fx.add(Effect{Kind: Withdrawn, Gen: g, Op: o})
		}
	}
}

// finishCanceled ends a canceled operation with err, or with the failure for which the session itself canceled it.
func (t *operations) finishCanceled(o *Op, err error) {
	t.s.stats.Canceled++
	if o.cold != nil && o.cold.failure != nil {
		err = o.cold.failure
	}
	t.finish(o, err)
}

// reopen is Op.reopen with the statistics corrected.
func (t *operations) reopen(o *Op) {
	if o.reopen() {
		t.s.stats.Canceled--
	}
}

// abandon ends the operation now. A posted RDMA write cannot be recalled, so any generation that has one is fenced (rule 25).
func (t *operations) abandon(o *Op) {
	if !o.transmitted() && (o.pins == 0 || o.Kind == Get) { // nothing can be stored, so the outcome is known after all
		t.cancel(o)
		return
	}
	t.reopen(o)
	t.finish(o, errCancelUnconfirmed)
	if o.done() {
		return
	}
	o.ensureCold().abandoned = true
	for _, g := range slices.Collect(t.s.lanes.generations()) {
		if g.writes.reads(o) {
			g.fence(ErrAbandoned)
		}
	}
}

// maxResendInterval bounds the backoff between repetitions of a Cancel or a Retired.
const maxResendInterval = time.Second

// maxGetCancels is the number of unanswered Cancels at which those of gets wait. Only the puts in flight need a Cancel, but any
// number of gets may.
const maxGetCancels = maxOpenPieces

// cancelRequests repeats our Cancel frames until the target answers them.
//
// Invariant: open has one entry for each operation in cancelSent, until the session is closed.
type cancelRequests struct {
	s        *Session
	open     map[wire.OpID]*cancelRequest
	order    []*cancelRequest // those of open, oldest first, and at most as many that are answered
	resendAt time.Duration    // no later than that of any in open; 0 if there is none
	gets     fifo[*Op]        // completed gets in cancelDeferred
}

type cancelRequest struct {
	op       *Op // nil once it is answered
	id       wire.OpID
	marks    []wire.Mark // the operation's last frame on each generation, which tells the target how long to keep its tombstone
	resendAt time.Duration
	interval time.Duration
}

// answered reports whether the Cancel has had its Verdict.
func (c *cancelRequest) answered() bool { return c.op == nil }

// send starts the Cancel of a put in opCanceling, or of a completed get. No write may have it pinned, so that the frames begun on each
// generation are final.
func (q *cancelRequests) send(o *Op) {
	s := q.s
	if o.cancel == cancelSent {
		return
	}
	if !o.begun { // it was planned, but the kernel took none of it
		s.ops.finishCanceled(o, errCanceledEarly)
		return
	}
	s.ops.detach(o)
	c := &cancelRequest{op: o, id: o.ID, interval: s.cfg.ResendEvery, resendAt: s.now + s.cfg.ResendEvery}
	for g := range s.lanes.generations() {
		if last := g.out.lastFrameOf(o); last > 0 && !g.life.settled {
			c.marks = append(c.marks, wire.Mark{Rail: g.lane.ID, Generation: g.ID, Frame: last})
		}
	}
	o.cancel = cancelSent
	if q.open == nil {
		q.open = make(map[wire.OpID]*cancelRequest)
	}
	q.open[c.id], q.order = c, append(q.order, c)
	q.resendAt = earliest(q.resendAt, c.resendAt)
	s.fx.noteDeadline()
	s.lanes.broadcast(control{cancel: c})
}

// stopReply cancels a get that has completed without its result, because the rest of its reply would delay later ones. A small
// reply is not worth that, unless it is one of the many of a vectored get.
func (q *cancelRequests) stopReply(o *Op) {
	if q.s.closed == nil && (o.large() || o.isPiece() && o.internal.parent.large()) {
		o.cancel = cancelDeferred
		q.gets.push(o)
		q.sendForGets()
	}
}

func (q *cancelRequests) sendForGets() {
	for q.gets.len() > 0 && len(q.open) < maxGetCancels {
		if o := q.gets.pop(); o.beingServed() {
			q.send(o)
		}
	}
}

// resend repeats the Cancels that are due, with exponential backoff.
func (q *cancelRequests) resend(now time.Duration) {
	if now < q.resendAt {
		return
	}
	q.resendAt = 0
	for c := range q.unanswered {
		if c.resendAt <= now {
			c.interval = min(2*c.interval, maxResendInterval)
			c.resendAt = now + c.interval
			q.s.lanes.broadcast(control{cancel: c})
		}
		q.resendAt = earliest(q.resendAt, c.resendAt)
	}
}

// unanswered yields the open Cancels, oldest first.
func (q *cancelRequests) unanswered(yield func(*cancelRequest) bool) {
	for _, c := range q.order {
		if !c.answered() && !yield(c) {
			return
		}
	}
}

// remove marks a Cancel as answered.
func (q *cancelRequests) remove(c *cancelRequest) {
	delete(q.open, c.id)
	c.op = nil
	switch {
	case len(q.open) == 0:
		q.open, q.order, q.resendAt = nil, nil, 0
	case len(q.order) > 2*len(q.open):
		q.order = slices.DeleteFunc(q.order, (*cancelRequest).answered)
	}
}

// handleVerdict ends a put with the target's answer to its Cancel. The answer comes on every lane, and only the first counts.
func (q *cancelRequests) handleVerdict(v wire.Verdict) {
	c := q.open[v.Op]
	if c == nil {
		return
	}
	ops, o := &q.s.ops, c.op
	q.remove(c)
	o.cancel = cancelAnswered
	q.sendForGets()
	switch {
	case o.ended(): // a get, or a put that was abandoned or refused meanwhile
		ops.releaseIfIdle(o)
	case v.Code == wire.CodeOK:
		ops.finish(o, nil)
	case v.Code == wire.CodeCanceled:
		o.cancel = cancelConfirmed
		ops.finishCanceled(o, rma.ErrCanceled)
	default: // no release sends another code, so it promises nothing
		ops.finish(o, rma.Unknown(rma.CodeError(v.Code)))
	}
}

// discard stops repeating Cancels, because the session is closed.
func (q *cancelRequests) discard() { *q = cancelRequests{s: q.s} }
