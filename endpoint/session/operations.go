package session

import (
	"fmt"
	"time"

	"railyard/rma"
	"railyard/wire"
)

// Start begins an operation. Every operation that is started ends with one Completed effect.
func (s *Session) Start(now time.Duration, o *Op) {
	s.now, s.workAt = now, now
	s.origin.nextOp++
	o.ID, o.startedAt = s.origin.nextOp, now
	switch {
	case s.closed != nil:
		s.refuse(o, s.closed)
		return
	case s.goodbye:
		s.refuse(o, fmt.Errorf("operation %d: %w", o.ID, rma.ErrShutdown))
		return
	case s.origin.ops.len()+len(s.origin.parting)+s.origin.forgetting >= s.cfg.MaxOpen:
		s.refuse(o, fmt.Errorf("%d operations in flight and %d awaiting release by the peer reach the limit of %d (Config.MaxOpen): %w",
			s.origin.ops.len(), len(s.origin.parting)+s.origin.forgetting, s.cfg.MaxOpen, rma.ErrWindowFull))
		return
	}
	waits := o.Fence || o.Kind == Flush
	if waits && s.waves.open.len() > s.cfg.MaxOpen {
		s.refuse(o, fmt.Errorf("%d pending flushes and fences exceed the limit of %d (Config.MaxOpen): %w",
			s.waves.open.len(), s.cfg.MaxOpen, rma.ErrWindowFull))
		return
	}
	s.origin.ops.add(o)
	s.callers.arrived(now)
	if waits {
		s.waves.part()
	}
	o.wave = s.waves.join()
	if waits && !s.waves.past(o.wave) {
		o.held = true
		s.origin.held.push(o)
		return
	}
	s.begin(o)
}

func (s *Session) refuse(o *Op, err error) {
	o.done = true
	o.resolve(err)
	s.effect(Effect{Kind: Completed, Op: o, Err: err})
}

// begin lets an operation go out: it is not, or no longer, held by a fence.
func (s *Session) begin(o *Op) {
	if o.held = o.gated(); o.held {
		return
	}
	switch o.Kind {
	case Flush:
		s.finish(o, nil)
	case Get:
		if o.vector != nil {
			s.startPieces(o)
		} else {
			s.request(o)
		}
	default:
		o.requestDue = o.Notify != nil
		s.startBulk(o)
	}
}

// request offers a get to a lane. Without a lane it waits for reoffer.
func (s *Session) request(o *Op) {
	o.requestDue = true
	s.startBulk(o)
}

func (s *Session) putRequest(g *Generation, o *Op) {
	g.queue.counted.push(item{op: o, kind: o.requestKind(), frames: 1})
	if len(s.origin.forget) > 0 {
		s.origin.sendForget(g)
	}
	s.wake(g)
}

func (o *Op) requestKind() wire.Kind {
	if o.Kind == Get {
		return wire.KindGetRequest
	}
	return wire.KindNotify
}

// startBulk offers the operation to one lane, or to all if it is large.
func (s *Session) startBulk(o *Op) {
	if !o.pending() {
		return
	}
	if o.outbound() <= s.cfg.MinChunk {
		if g := s.best(o.outbound()); g != nil {
			s.offer(g, o)
		}
		return
	}
	for _, l := range s.lanes {
		if l != nil && l.Carries() {
			s.offer(l.current, o)
		}
	}
}

// reoffer finds work that no usable lane knows of, after lanes went or came.
func (s *Session) reoffer() {
	owed := s.origin.owed
	s.origin.owed = nil
	for _, o := range owed {
		if o.ended || o.canceling {
			s.dropUnsentRequest(o)
			continue
		}
		if g := s.best(0); g != nil {
			s.putRequest(g, o)
		} else {
			s.origin.owed = append(s.origin.owed, o)
		}
	}
	verdicts := s.target.verdicts
	s.target.verdicts = nil
	for _, it := range verdicts {
		s.sayGetDone(it.id, it.code)
	}
	for _, o := range s.origin.ops.inOrder() {
		s.reofferOne(o)
	}
	for _, o := range append(s.target.answers(), s.bodies...) {
		s.reofferOne(o)
	}
	if len(s.origin.forget) > 0 {
		s.forgetNow()
	}
}

func (s *Session) reofferOne(o *Op) {
	if !o.pending() {
		return
	}
	if o.outbound() <= s.cfg.MinChunk {
		for _, g := range o.on {
			if g.takesData() {
				return
			}
		}
	}
	s.startBulk(o)
}

// finish decides how an operation ends. What refers to its memory is cut loose first; it is complete when no socket
// call names it any more.
func (s *Session) finish(o *Op, err error) {
	if o.ended {
		return
	}
	o.resolve(err)
	if o.vector != nil {
		s.finishPieces(o)
	}
	s.detach(o)
	s.over(o)
}

// over completes an operation that has ended, once nothing reads its memory and nothing contradicts its outcome.
func (s *Session) over(o *Op) {
	unread := o.posted == 0
	holds := o.stray == 0 || !o.quits
	if o.pins == 0 && unread && holds {
		s.complete(o)
	}
}

// detach copies what is left of half-written frames of the operation aside, so that its memory is needed no more.
func (s *Session) detach(o *Op) {
	if o.out == 0 {
		return
	}
	for _, l := range s.lanes {
		if l == nil {
			continue
		}
		for _, g := range l.gens {
			if !g.tx.writing {
				g.tx.detach(o)
			}
		}
	}
}

// unpin closes one bracket's hold on the operation's memory.
func (s *Session) unpin(o *Op) {
	o.pins--
	if o.pins > 0 {
		return
	}
	switch {
	case o.ended && !o.done:
		s.detach(o)
		s.over(o)
	case o.canceling && !o.ended:
		s.askCancel(o)
	}
}

// addBody and dropBody keep the list of large messages in flight.
func (s *Session) addBody(o *Op) { s.bodies = append(s.bodies, o) }

func (s *Session) dropBody(o *Op) {
	for i, have := range s.bodies {
		if have == o {
			s.bodies = append(s.bodies[:i], s.bodies[i+1:]...)
			return
		}
	}
}

// complete says the end of an operation, once.
func (s *Session) complete(o *Op) {
	if o.done {
		return
	}
	o.done = true
	if o.Kind == Serve {
		s.served(o)
		return
	}
	s.origin.ops.remove(o)
	if o.Kind == LargeMessage {
		s.dropBody(o)
		s.send.afloat -= min(s.send.afloat, uint64(o.size()))
		s.caughtUp(nil)
		s.largeEnded(o)
		s.left(o.wave, 1)
		return
	}
	if o.lingers() {
		s.origin.parting[o.ID] = o
	} else {
		s.letGo(o)
	}
	if o.piece {
		s.completePiece(o)
		return
	}
	if o.held || o.Notify != nil {
		s.leaveQueues(o)
	}
	s.report(o, o.err())
}

// report tells how an operation has ended, and starts what has waited for it.
func (s *Session) report(o *Op, err error) {
	if err == nil {
		s.stats.PutsCompleted++
		s.timeDone(o)
	}
	s.completed(o, err)
	s.left(o.wave, 1)
}

// spent takes one counted frame off the operation: acknowledged, or not to be sent again.
func (s *Session) spent(o *Op) {
	o.out--
	s.part(o)
}

// dropUnsentRequest drops the request or notify of an operation that was taken back: the peer does not have it.
func (s *Session) dropUnsentRequest(o *Op) {
	o.verdict = true // of a get: none will come
	s.spent(o)
}

// lingers tells whether something of an operation that is done is under way to the peer, or the peer still serves it: a frame that
// came later would make the peer keep a record anew. Until then it counts towards MaxOpen, which bounds what the peer keeps.
func (o *Op) lingers() bool {
	return o.out > 0 || o.asking || (o.Kind == Get && o.begun && !o.verdict)
}

// part lets go of an operation that is done and lingers no more.
func (s *Session) part(o *Op) {
	if !o.done || o.lingers() || s.origin.parting[o.ID] != o {
		return
	}
	delete(s.origin.parting, o.ID)
	s.letGo(o)
}

func (s *Session) letGo(o *Op) {
	if o.Notify != nil && o.begun && s.closed == nil {
		s.origin.forgetting++
		s.origin.forget = append(s.origin.forget, o.ID)
		switch {
		case len(s.origin.forget) >= forgetBatch:
			s.forgetNow()
		case s.origin.forgetAt == 0:
			s.origin.forgetAt = s.now + s.cfg.AckDelay
			s.due = true
		}
	}
}

// advanceOpen starts what was waiting for everything before it. In a session that is over nothing is started: a flush
// would report success.
func (s *Session) advanceOpen() {
	if s.closed != nil {
		return
	}
	for s.origin.held.len() > 0 && s.waves.past((*s.origin.held.front()).wave) {
		s.begin(s.origin.held.pop())
	}
}

// progress looks whether an operation has everything acknowledged.
func (s *Session) progress(o *Op) {
	if o.ended || o.canceling || o.out > 0 || o.unsent() || o.held {
		return
	}
	switch o.Kind {
	case Get:
		return // ends with its verdict (receive side)
	default:
		s.finish(o, nil)
	}
}

// forgetBatch is how many operations the peer is told to forget at once; fewer wait, Config.AckDelay at most, for the next put with Notify.
const forgetBatch = 64

// forgetNow lets the peer drop the records of operations that have ended. Where no lane is up, a later one takes them.
func (s *Session) forgetNow() {
	if g := s.best(0); g != nil {
		s.origin.sendForget(g)
		s.wake(g)
	}
}

func (i *initiator) sendForget(g *Generation) {
	n := min(len(i.forget), maxForget)
	these := append([]wire.OpID(nil), i.forget[:n]...)
	g.queue.counted.push(item{kind: wire.KindForget, forget: &these, frames: 1})
	i.forget = i.forget[:copy(i.forget, i.forget[n:])]
	i.forgetAt = 0
}

// maxForget bounds the operations named in one Forget frame.
const maxForget = 512
