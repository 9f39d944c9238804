package session

import (
	"errors"
	"fmt"
	"time"

	"railyard/rma"
	"railyard/wire"
)

// Causes of a generation's end that the session itself finds.
var (
	// ErrRetiredByPeer: the peer has fenced the generation.
	ErrRetiredByPeer = errors.New("session: connection retired by the peer")
	// ErrReplaced: a newer generation of the rail took over.
	ErrReplaced = errors.New("session: connection replaced by a newer one")
)

// Suspect takes the generation out of new work, and has it retired once another lane has answered a ping sent since
// (rule 6), unless it shows life itself within WitnessWait of that answer, or within StallWait if all lanes had fallen silent: a
// peer that was stopped answers on one lane before the other. Where no other lane answers it stays suspect.
func (s *Session) Suspect(now time.Duration, g *Generation, cause error) {
	s.now = now
	if g.fenced || g.suspect {
		return
	}
	g.suspect, g.end.suspectAt, g.end.cause = true, now, cause
	g.end.graceEnd, g.end.lastSign, g.end.stalled = 0, g.sign(), false
	s.updateSilence()
	for _, l := range s.lanes {
		if l != nil && l.current != nil && l.current != g && !l.current.fenced {
			l.current.ctl.beatAsk = true
			s.wake(l.current)
		}
	}
	s.steer()
}

// Trust takes the suspicion back.
func (s *Session) Trust(now time.Duration, g *Generation) {
	s.now = now
	if g.fenced || !g.suspect {
		return
	}
	g.suspect, g.end.cause, g.end.graceEnd = false, nil, 0
	s.updateSilence()
	if g.up {
		s.effect(Effect{Kind: LaneUp, Gen: g})
		s.steer()
		s.wake(g)
	}
}

// Lost fences the generation: its connection is over.
func (s *Session) Lost(now time.Duration, g *Generation, cause error) {
	s.now = now
	s.fence(g, cause)
}

// sign is what grows while the lane lives: bytes acknowledged where some are in flight, since beats alone may pass; else
// what was answered.
func (g *Generation) sign() sign { return sign{g.out.ackedBytes, g.health.answered} }

type sign struct {
	acked    uint64
	answered time.Duration
}

// alive tells whether the generation has shown life since then.
func (g *Generation) alive(then sign) bool {
	return g.out.ackedBytes > then.acked || g.out.inFlight == 0 && g.health.answered > then.answered
}

// findWitnesses finds what another lane has outlived; if it shows no life within its time it is retired.
func (s *Session) findWitnesses() {
	for _, l := range s.lanes {
		if l == nil || l.current == nil || !l.current.suspect || l.current.fenced || l.current.end.graceEnd != 0 {
			continue
		}
		for _, o := range s.lanes {
			if o == nil || o == l || o.current == nil || !o.current.Usable() {
				continue
			}
			if o.current.health.answered >= l.current.end.suspectAt {
				l.current.end.graceEnd = s.now + s.grace(l.current)
				s.due = true
				break
			}
		}
	}
}

// grace is how long a suspect may still show life once another lane has answered.
func (s *Session) grace(g *Generation) time.Duration {
	if g.end.stalled {
		return s.cfg.StallWait
	}
	return s.cfg.WitnessWait
}

// sentence retires the generation whose time has come, or gives it another one if it has shown life: its health machine will
// trust it at its next look, or a witness comes again.
func (s *Session) sentence(g *Generation) {
	if g.end.graceEnd == 0 || g.end.graceEnd > s.now {
		return
	}
	g.end.graceEnd = 0
	if g.alive(g.end.lastSign) {
		g.end.lastSign = g.sign()
		return
	}
	s.fence(g, g.end.cause)
}

// fence cuts a generation off: nothing more of it is written or applied. When no bracket is open any more it is quiet,
// its count is fixed, and the peer is told.
func (s *Session) fence(g *Generation, cause error) {
	if g.fenced {
		return
	}
	if l := g.lane; g.up {
		if l.path.Failed(s.now) && s.closed == nil && cause != nil {
			cause = fmt.Errorf("%w (%w)", ErrMTU, cause)
		}
		l.Rate = l.path.Rate()
	}
	g.fenced, g.up, g.end.cause, g.end.lost = true, false, cause, g.out.inFlight
	g.ctl.todo = nil
	s.gathering = false // its writer may never come again
	s.updateSilence()
	s.effect(Effect{Kind: Killed, Gen: g, Err: cause})
	g.dropOffers()
	for _, o := range g.queue.unsent.ops {
		o.off(g)
	}
	g.queue.unsent = batch{}
	s.review()
	if c := g.card; c != nil {
		c.maps, c.asks = nil, nil
	}
	s.quietIfIdle(g)
	if s.closed == nil {
		s.reoffer()
		s.route()
	}
}

// quietIfIdle: once no socket call and no delivery of a fenced generation is in progress, and no card works for it any more, its
// final count is fixed.
func (s *Session) quietIfIdle(g *Generation) {
	if g.quiet || g.rx.reading || g.tx.writing {
		return
	}
	if c := g.card; c != nil {
		if !c.drained { // our card may still write for the peer (rule 20)
			return
		}
		c.conceal(s)
	}
	g.quiet = true
	g.spoilLandings()
	g.rx.land = landing{}
	g.rx.next.reset()
	g.rx.parts = nil
	g.tx.rest, g.rx.buf, g.rx.waste, g.tx.scratch, g.tx.copies = nil, nil, nil, nil, nil
	s.effect(Effect{Kind: Quiet, Gen: g})
	if s.closed != nil {
		return
	}
	s.stats.Retired++
	g.end.retireAt = s.now + s.cfg.ResendEvery
	s.due = true
	s.broadcast(control{retired: g})
	if len(s.target.tombs) > 0 {
		s.sweep()
	}
	s.settle(g)
}

// handleRetired: the peer has fenced a generation, and says how far it had got. from is where it was said; nil: in a handshake.
func (s *Session) handleRetired(from *Generation, f *wire.Retired) error {
	if int(f.Rail) >= maxRails {
		return protocolError("a generation of rail %d; there are at most %d rails", f.Rail, maxRails)
	}
	l := s.Lane(f.Rail)
	g := l.Find(f.Generation)
	if g == nil { // never joined here, or settled and forgotten: then the peer has had our count
		l.dead = max(l.dead, f.Generation)
		l.highest = max(l.highest, f.Generation)
		s.sweep()
		if !f.Done && from != nil {
			from.sendControl(control{stale: &wire.Retired{Rail: f.Rail, Generation: f.Generation, HaveYours: true, Done: true}})
		}
		return nil
	}
	s.fence(g, ErrRetiredByPeer)
	if !g.end.havePeer {
		g.end.havePeer, g.end.peerFinal, g.end.peerRejected = true, f.Count, f.Rejected
		g.end.peerRefusals = append(wire.Refusals(nil), f.Refusals...)
	}
	g.end.peerFenced = g.end.peerFenced || !f.Unfenced
	g.end.peerHas = g.end.peerHas || f.HaveYours
	if g.quiet && !f.Done && !f.Unfenced && from != nil {
		from.sendControl(control{retired: g})
	}
	s.settle(g)
	return nil
}

// maxRails bounds the rails between two nodes.
const maxRails = 256

// settle works a fenced generation off once both final counts are known: what the peer had applied is
// acknowledged, the rest goes elsewhere (rule 3). When the peer has our count too, the generation is forgotten.
func (s *Session) settle(g *Generation) {
	if !g.CountIsFinal() || !g.end.havePeer || s.closed != nil {
		return
	}
	if !g.end.settled {
		if g.end.peerFinal > g.out.sent {
			s.Close(s.now, protocolError("%d frames of generation %d of rail %d were applied, of which %d were sent",
				g.end.peerFinal, g.ID, g.lane.ID, g.out.sent))
			return
		}
		g.out.whole = max(g.out.whole, g.end.peerFinal) // what the peer applied was written to the end
		s.handleRefusals(g, g.end.peerRefusals)
		_ = g.advance(g.end.peerFinal) // cannot fail: acked <= peerFinal <= whole
		g.end.settled = true
		s.reroute(g)
		g.releaseWrites()
		s.effect(Effect{Kind: Settled, Gen: g, Err: g.end.cause})
		s.route()
		s.reoffer()
	}
	if g.releaseWrites() {
		s.reoffer()
	}
	if !g.quiet || !g.end.peerFenced { // a second Retired is due from the end whose HCA is not fenced
		return
	}
	if !g.end.peerHas {
		s.broadcast(control{retired: g}) // now with HaveYours
		return
	}
	s.broadcast(control{stale: &wire.Retired{Rail: g.lane.ID, Generation: g.ID, Count: g.acks.applied, HaveYours: true, Done: true,
		Rejected: g.rx.rejected, Refusals: encodeRefusals(g.acks.refusals)}})
	g.end.retireAt = 0
	l := g.lane
	for i, have := range l.gens {
		if have == g {
			l.gens = append(l.gens[:i], l.gens[i+1:]...)
			break
		}
	}
	s.raise(l)
}

// reroute gives back everything that the generation carried and the peer did not apply.
func (s *Session) reroute(g *Generation) {
	var rejected *segment
	first := g.end.peerRejected
	for g.out.items.len() > 0 {
		it := g.out.items.pop()
		s.stats.ReroutedFrames += uint64(it.frames)
		s.stats.ReroutedBytes += uint64(it.bytes)
		if it.seg != nil {
			if first {
				rejected, first = it.seg, false
			}
			continue
		}
		if it.puts != nil {
			for _, o := range it.puts.open() {
				s.rerouteItem(&item{kind: wire.KindChunk, op: o, n: uint32(len(o.Data))}, first)
				first = false
			}
			continue
		}
		if !g.holdWrite(it, first) {
			s.rerouteItem(&it, first)
		}
		first = false
	}
	g.queue.segs.reset()
	for g.queue.counted.len() > 0 {
		it := g.queue.counted.pop()
		s.rerouteItem(&it, false)
	}
	g.end.rerouted = g.out.inFlight
	g.out.inFlight, g.out.bulk, g.out.chunks = 0, 0, 0
	for _, c := range s.send.channels {
		s.requeue(c, g, rejected)
	}
}

// giveUp ends a message that will not be sent again.
func (s *Session) giveUp(q *queued, err error) {
	size := len(q.payload)
	if q.large != nil {
		size = len(q.large.Data)
	}
	s.send.reserved -= min(s.send.reserved, cost(size, len(q.headers)))
	s.undelivered(q, err)
	if q.large == nil {
		s.left(q.wave, 1)
		return
	}
	s.spent(q.large) // its placeholder
	s.finish(q.large, err)
}

func (s *Session) rerouteItem(it *item, rejected bool) {
	o := it.op
	switch it.kind {
	case wire.KindForget:
		s.origin.forget = append(s.origin.forget, *it.forget...)
		return
	case wire.KindGetDone:
		s.target.verdicts = append(s.target.verdicts, *it)
		return
	case wire.KindGetRequest, wire.KindNotify:
		if o.ended || o.canceling {
			s.dropUnsentRequest(o)
			return
		}
		s.origin.owed = append(s.origin.owed, o)
	default:
		s.spent(o)
		o.giveBack(span{at: it.at, n: uint64(it.n)})
	}
	if rejected {
		b := o.setback()
		if b.strikes++; b.strikes > 1 {
			s.reject(o)
		}
	}
}

// reject ends an operation that brought two generations down.
func (s *Session) reject(o *Op) {
	s.fail(o, &rma.OpError{Op: "operation", ID: o.ID, Err: rma.ErrMalformed})
}

// fail ends an operation with err. A put may have chunks in flight, so it is canceled first: nothing of it lands once it has ended.
func (s *Session) fail(o *Op, err error) {
	if o.Kind != Put {
		s.finish(o, err)
		return
	}
	if !o.ended && !o.canceling {
		o.setback().rejected = err
		s.Cancel(s.now, o)
	}
}

// Fenced lists the unsettled generations for a handshake: each is a Retired (rule 3).
func (s *Session) Fenced() []wire.Retired {
	var list []wire.Retired
	for _, l := range s.lanes {
		if l == nil {
			continue
		}
		for _, g := range l.gens {
			if g.quiet && len(list) < wire.MaxFenced {
				list = append(list, g.retired())
			}
		}
	}
	return list
}

func (g *Generation) retired() wire.Retired {
	return wire.Retired{Rail: g.lane.ID, Generation: g.ID, Count: g.acks.applied, HaveYours: g.quiet && g.end.peerFenced,
		Rejected: g.rx.rejected, Refusals: encodeRefusals(g.acks.refusals), Unfenced: !g.quiet}
}

// ExchangeFenced takes over the list that a handshake brought and gives the one to answer with: our unsettled
// generations, and those of the peer's that we never had or have settled.
func (s *Session) ExchangeFenced(now time.Duration, list []wire.Retired) ([]wire.Retired, error) {
	s.now = now
	for i := range list {
		if err := s.handleRetired(nil, &list[i]); err != nil {
			return nil, err
		}
	}
	answer := s.Fenced()
	for i := range list {
		f := &list[i]
		if s.Lane(f.Rail).Find(f.Generation) == nil && len(answer) < wire.MaxFenced {
			answer = append(answer, wire.Retired{Rail: f.Rail, Generation: f.Generation, HaveYours: true, Done: true})
		}
	}
	return answer, nil
}
