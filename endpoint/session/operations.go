package session

import (
	"slices"
	"time"

	"railyard/internal/base/cause"
	"railyard/rma"
	"railyard/wire"
)

// operations drives operations through the states of opState, and keeps ours until the peer has no record of them.
//
// Invariant: start admits nothing while load is at Config.MaxOpen. An operation leaves open, and its wave, exactly once.
type operations struct {
	s       *Session
	lastID  wire.OpID
	open    opTable   // ours that are not done, including large messages and the pieces of vectored gets
	waiting fifo[*Op] // those in state opWaiting, in the order of their waves
	unsent  []*Op     // those whose rerouted GetRequest or Notify waits for a lane
	// lingering holds completed operations for which Op.lingers is true. They cannot be forgotten yet: a frame that arrived after the
	// Forget would make the peer start a new record, and keep it forever.
	lingering map[wire.OpID]*Op
	listed    int // ranges in the GetLists of open and lingering gets
}

// Start begins an operation. It ends with exactly one Completed effect, even if it is refused at once.
func (s *Session) Start(now time.Duration, o *Op) {
	s.now = now
	s.activity.noteWork(now)
	s.ops.start(o)
}

func (t *operations) nextID() wire.OpID {
	t.lastID++
	return t.lastID
}

// addInternal registers an operation that the session has created and numbered.
func (t *operations) addInternal(o *Op) { t.open.add(o) }

// load returns the number of our operations of which the peer may have a record.
func (t *operations) load() int { return t.open.len() + len(t.lingering) + t.s.forgets.unconfirmed }

func (t *operations) start(o *Op) {
	s := t.s
	o.ID, o.startedAt = t.nextID(), s.now
	ordered := o.Fence || o.Kind == Flush
	if err := t.checkLimits(o, ordered); err != nil {
		o.end(err)
		o.state = opDone
		s.fx.addCompleted(o, err)
		return
	}
	t.open.add(o)
	s.callers.arrived(s.now)
	if ordered {
		s.waves.split()
	}
	o.wave = s.waves.join()
	if ordered && !s.waves.reached(o.wave) {
		o.state = opWaiting
		t.waiting.push(o)
		return
	}
	t.activate(o)
}

// checkLimits returns why the operation cannot start, or nil.
func (t *operations) checkLimits(o *Op, ordered bool) error {
	switch s := t.s; {
	case s.closed != nil:
		return s.closed
	case s.shutdown.leaving:
		return rma.ErrShutdown
	case t.load() >= s.cfg.MaxOpen:
		return cause.Reword(rma.ErrWindowFull,
			"%d operations in flight and %d awaiting release by the peer reach the limit of %d (Config.MaxOpen)",
			t.open.len(), t.load()-t.open.len(), s.cfg.MaxOpen)
	case ordered && s.waves.len() > s.cfg.MaxOpen:
		return cause.Reword(rma.ErrWindowFull, "%d pending flushes and fences exceed the limit of %d (Config.MaxOpen)",
			s.waves.len(), s.cfg.MaxOpen)
	}
	return nil
}

// activate starts sending an operation that has no earlier work to wait for, unless its Gate or its notification's target delays it.
func (t *operations) activate(o *Op) {
	if t.s.lastCall.gate(o) {
		return
	}
	if !o.passGate() || o.Notify != nil && t.s.large.delayNotified(o) {
		o.state = opGated
		return
	}
	t.begin(o)
}

// begin starts sending an operation that nothing delays.
func (t *operations) begin(o *Op) {
	o.state = opActive
	switch {
	case o.Kind == Flush:
		t.finish(o, nil)
	case o.Kind == Get && o.vector != nil:
		t.startPieces(o)
	default:
		o.requestDue = o.Kind == Get || o.Notify != nil
		t.offer(o)
	}
}

// leaveWave records that n messages or operations of a wave are over, and activates the operations that waited for them. A closed session
// activates nothing, or a flush would report success for work that has failed. Nor does one that is about to close.
// That follows an unreadable message, and loses the acknowledged messages behind it.
func (t *operations) leaveWave(wave uint64, n int) {
	s := t.s
	if !s.waves.leave(wave, n) || s.closed != nil || s.large.unreadable {
		return
	}
	for t.waiting.len() > 0 && s.waves.reached((*t.waiting.front()).wave) {
		t.activate(t.waiting.pop())
	}
}

// offer passes an operation to the best lane, or to all lanes if it is large enough to divide. Without a lane it waits for reofferAll.
func (t *operations) offer(o *Op) {
	if !o.needsLane() {
		return
	}
	if n := o.outboundSize(); n <= t.s.cfg.MinChunk {
		if g := t.s.lanes.pickForOp(n); g != nil {
			g.offer(o)
		}
		return
	}
	carriers, first := t.s.lanes.carriers(), t.s.lanes.firstCarrier(o.outboundSize())
	for i := range carriers { // the first to get it take its parts, if it has few
		t.s.lanes.generationOf(carriers[(first+i)%len(carriers)]).offer(o)
	}
}

// reoffer is offer, except that it leaves a small operation on a working lane that already has it.
func (t *operations) reoffer(o *Op) {
	if o.outboundSize() > t.s.cfg.MinChunk || !slices.ContainsFunc(o.queuedOn, (*Generation).takesData) {
		t.offer(o)
	}
}

// reofferAll finds a lane for everything that has none. It runs whenever the set of lanes that carry data has changed.
func (t *operations) reofferAll() {
	s := t.s
	unsent := t.unsent
	t.unsent = nil
	for _, o := range unsent {
		if o.stopped() {
			t.dropUnsentRequest(o)
		} else if g := s.lanes.pick(0); g != nil {
			g.sendRequest(o)
		} else {
			t.unsent = append(t.unsent, o)
		}
	}
	s.gets.resendResults()
	for _, o := range t.open.sorted() {
		t.reoffer(o)
	}
	for _, o := range append(s.gets.replies(), s.large.sending...) {
		t.reoffer(o)
	}
	if len(s.forgets.ids) > 0 {
		s.forgets.flush()
	}
}

// discardRequests drops the requests that a closed session will never send.
func (t *operations) discardRequests() { t.unsent = nil }

// reroute takes back one frame that the peer did not apply, for reofferAll to send again. If the peer keeps ending connections
// because of the same bytes, the operation fails (rule 4).
func (t *operations) reroute(it *item, blamed bool) {
	o := it.op
	switch it.kind {
	case wire.KindForget:
		t.s.forgets.requeue(*it.forget)
		return
	case wire.KindGetDone:
		t.s.gets.requeue(*it)
		return
	case wire.KindGetRequest, wire.KindNotify:
		if o.stopped() {
			t.dropUnsentRequest(o)
			return
		}
		t.unsent = append(t.unsent, o)
	default:
		t.dropFrame(o)
		o.giveBack(span{at: it.at, n: uint64(it.n)})
	}
	if blamed && o.strike(it) {
		t.fail(o, &rma.OpError{Op: "operation", ID: o.ID, Err: rma.ErrMalformed})
	}
}

// dropUnsentRequest gives up the GetRequest or Notify of a stopped operation. The peer does not have it, so no result will come.
func (t *operations) dropUnsentRequest(o *Op) {
	o.hasResult = true
	t.dropFrame(o)
}

// dropFrame accounts for a frame of the operation that is acknowledged, returned or given up.
func (t *operations) dropFrame(o *Op) {
	o.frames--
	t.releaseIfIdle(o)
}

// ackFrame accounts for an acknowledged frame, and ends the operation if that was its last. A get ends with its result instead.
func (t *operations) ackFrame(o *Op) {
	o.clearRecallBackoff()
	t.dropFrame(o)
	if o.Kind == LargeMessage {
		t.s.large.noteAcked(o)
	}
	if o.state == opActive && o.Kind != Get && o.frames == 0 && !o.hasUnsent() {
		t.finish(o, nil)
	}
}

// ackPuts is ackFrame for the small puts of a bundle, with a shortcut for those that need no cleanup.
func (t *operations) ackPuts(puts []*Op) {
	for _, o := range puts {
		if o.state != opActive || o.frames > 1 || o.pins > 0 || !o.plain() {
			t.ackFrame(o)
			continue
		}
		o.frames, o.state = 0, opDone
		t.open.remove(o)
		t.report(o, nil)
	}
}

// handleRefusals fails the puts that the peer has refused. Refusals of frames up to acked are repetitions.
func (t *operations) handleRefusals(list wire.Refusals, acked uint64) {
	for i := range list.Len() {
		r := list.At(i)
		o := t.open.get(r.Op)
		if o == nil || o.ended() || r.Frame <= acked {
			continue
		}
		t.s.stats.Refused++
		if r.Code == wire.CodeRevoked {
			t.s.lanes.invalidateKey(o)
		}
		t.putRefused(o, r.Code)
	}
}

// fail ends an operation with err. A put may have chunks in flight, so it is canceled first: nothing may be stored after it has ended.
func (t *operations) fail(o *Op, err error) {
	if o.Kind != Put {
		t.finish(o, err)
		return
	}
	if !o.stopped() {
		o.ensureCold().failure = err
		t.cancel(o)
	}
}

// finish decides the operation's outcome, unless that has been decided already, and completes it as soon as its memory is free.
func (t *operations) finish(o *Op, err error) {
	if o.ended() {
		return
	}
	if o.state == opWaiting {
		t.waiting.remove(slices.Index(t.waiting.all(), o))
	}
	o.end(err)
	if o.vector != nil {
		t.finishPieces(o)
	}
	t.detach(o)
	t.completeIfUnused(o)
}

// detach copies the rest of the operation's half-written frames, so that a stalled connection does not keep its memory. A generation that
// is writing has the operation pinned, and unpin then comes back here.
func (t *operations) detach(o *Op) {
	if o.frames == 0 {
		return
	}
	for g := range t.s.lanes.generations() {
		if !g.tx.writing {
			g.tx.detach(o)
		}
	}
}

// unpin drops one reference from a read or write. The last one lets a deferred completion or cancel go on.
func (t *operations) unpin(o *Op) {
	o.pins--
	if o.pins > 0 {
		return
	}
	switch o.state {
	case opEnded:
		t.detach(o)
		t.completeIfUnused(o)
	case opCanceling:
		t.s.cancels.send(o)
	case opActive:
		if o.Kind == Serve {
			t.s.gets.noteUnpinned(o)
		}
	default:
	}
}

func (t *operations) completeIfUnused(o *Op) {
	if o.state == opEnded && !o.inUse() {
		t.complete(o)
	}
}

// complete moves an ended operation to opDone, and passes its outcome on.
func (t *operations) complete(o *Op) {
	s := t.s
	o.state = opDone
	if o.Kind == Serve {
		s.gets.complete(o)
		return
	}
	t.open.remove(o)
	if o.Kind == LargeMessage {
		s.large.complete(o)
		t.beginFollowers(o)
		t.leaveWave(o.wave, 1)
		return
	}
	if o.beingServed() {
		s.cancels.stopReply(o)
	}
	if o.lingers() {
		t.lingering[o.ID] = o
	} else {
		t.release(o)
	}
	if o.isPiece() {
		t.completePiece(o)
		return
	}
	if m := o.Notify; m != nil && m.Gate != nil && m.Gate.Done() {
		s.fx.add(Effect{Kind: Room})
	}
	t.report(o, o.err())
}

// report emits the Completed effect of an application's operation.
func (t *operations) report(o *Op, err error) {
	s := t.s
	if err == nil {
		s.stats.countSuccess(o.Kind, s.now-o.startedAt)
	}
	s.fx.addCompleted(o, err)
	t.leaveWave(o.wave, 1)
}

// releaseIfIdle releases an operation in lingering once it no longer lingers.
func (t *operations) releaseIfIdle(o *Op) {
	if o.done() && !o.lingers() && t.lingering[o.ID] == o {
		delete(t.lingering, o.ID)
		t.release(o)
	}
}

// release lets the peer drop its record of a completed operation. It has one only for a put with a notification.
func (t *operations) release(o *Op) {
	t.listed -= o.listLength()
	if o.Notify != nil && o.begun && t.s.closed == nil {
		t.s.forgets.add(o.ID)
	}
}
