package replica

import (
	"errors"
	"slices"
	"time"
)

// The right to write is State.Writer, State.Revoked and State.Guests. The primary checks them when it gives a write its place in the log.
//
// A writer token orders client connections: tokenBit | epoch<<32 | n, with n >= 1. Every record carries the newest token in Header.ID,
// so a later primary still rejects the writes of a connection that a newer one has superseded. The revoked tokens are sent at the start of
// each stream, and after each change ahead of the next record. A member that has a record thus has the revocations made before it.
const tokenBit = 1 << 63

// maxRevoked bounds State.Revoked. The oldest entry makes room; by then its client's own node has usually barred the connection.
const maxRevoked = 64

// Why the primary does not apply a write; compare with errors.Is.
var (
	// ErrFenced: a newer connection has superseded this one.
	ErrFenced = errors.New("a newer connection has written to the volume")
	// ErrOccupied: the write is exclusive, and the connection that wrote last is alive.
	ErrOccupied = errors.New("another client is writing to the volume")
	// ErrRevoked: the connection was evicted, or was replaced while it was out of reach.
	ErrRevoked = errors.New("the connection has lost the right to write")
	// ErrExpired: the write has waited longer than its MaxAge. Send it again if its client is still connected.
	ErrExpired = errors.New("the write has waited too long, and must be sent again")
)

// arbiter is a primary's part in the right to write. An exclusive write of another connection than the holder waits here, while the primary
// asks about the holder in one round after another. It proceeds once the holder can write no more. It is refused if the holder is alive,
// and has either written meanwhile or outlasted the write's patience.
//
// Only a connection's own node can tell whether its client is still there. A write that has expired therefore neither lands nor has a
// silent holder revoked: it goes back to that node first.
type arbiter struct {
	waiting []contender
	holder  uint64   // that they wait for
	round   uint64   // names the question about it; unique across epochs
	asking  bool     // that question has been sent
	closed  uint64   // a holder that is known to have disconnected
	refused []uint64 // the latest maxRevoked connections, for their writes that were in flight

	// recalled has the connections whose writes went back since the holder was last alive. If one contends again, its client was there.
	recalled []uint64

	steady    time.Duration // since when this primary has held its lease
	revokedAt uint64        // the record that follows the latest revocation
}

// contender is a write that waits for the holder.
type contender struct {
	Write
	until     time.Duration // the end of its patience
	asked     bool          // it arrived before the round's question was sent, so the answer is new enough for it
	alive     bool          // such an answer has shown the holder to be alive
	overtaken bool          // the holder has written since; that alone may be a late write of the same client's broken connection
}

// tokenAfter returns a token above all those issued up to epoch, and below all later ones.
func tokenAfter(epoch uint64) uint64 { return tokenBit | (epoch+1)<<32 }

// recordID returns the Header.ID of the record for w.
func (m *Member) recordID(w Write) uint64 {
	return max(tokenBit, m.state.Writer, w.Writer)
}

// noteWriter takes the token of a record into the state, and reports whether that changed it.
func (m *Member) noteWriter(h Header) bool {
	token := h.ID
	if token&tokenBit == 0 { // a record of format 1 does not say who wrote
		token = tokenAfter(h.Epoch)
	}
	changed := token != m.state.Writer
	m.state.Writer = token
	return changed
}

// permit reports whether w may become the next record. If not, it has been answered or waits for the holder.
func (p *primary) permit(w Write) bool {
	s := &p.m.state
	switch {
	case w.Writer == 0:
		return true
	case slices.Contains(s.Revoked, w.Writer):
		p.m.emit(Answer{w.Op, ErrRevoked})
	case s.Guests.refuses(w):
		p.m.emit(Answer{w.Op, ErrBarred})
	case slices.Contains(p.arbiter.refused, w.Writer):
		p.m.emit(Answer{w.Op, ErrOccupied})
	case w.Exclusive && w.Writer != s.Writer && p.occupied():
		p.contend(w)
	case !w.Shared && w.Writer < s.Writer:
		p.m.emit(Answer{w.Op, ErrFenced})
	case w.Writer != s.Writer && p.expired(w):
		p.m.emit(Answer{w.Op, ErrExpired})
	default:
		p.overtake(w.Writer)
		p.seat(w)
		return true
	}
	return false
}

func (p *primary) expired(w Write) bool {
	return w.Exclusive && w.MaxAge > 0 && p.m.now-w.arrived > w.MaxAge
}

// occupied reports whether State.Writer names a connection that may still write.
func (p *primary) occupied() bool {
	s := &p.m.state
	return uint32(s.Writer) != 0 && s.Writer != p.arbiter.closed && !slices.Contains(s.Revoked, s.Writer)
}

func (p *primary) contend(w Write) {
	a := &p.arbiter
	if len(a.waiting) == 0 {
		p.beginRound()
	}
	a.waiting = append(a.waiting, contender{Write: w, until: p.m.now + w.Patience})
}

func (p *primary) beginRound() {
	a := &p.arbiter
	a.holder, a.round, a.asking = p.m.state.Writer, max(a.round, p.epoch<<32)+1, false
}

// overtake records that a connection writes while others wait.
func (p *primary) overtake(writer uint64) {
	a := &p.arbiter
	if len(a.waiting) == 0 || writer != a.holder {
		return
	}
	for i := range a.waiting {
		a.waiting[i].overtaken = true
	}
	p.refuse(func(c *contender) bool { return c.alive })
}

// refuse fails all waiting writes of each connection that has one for which lost returns true.
func (p *primary) refuse(lost func(*contender) bool) {
	a := &p.arbiter
	var tokens []uint64
	for i := range a.waiting {
		if c := &a.waiting[i]; lost(c) && !slices.Contains(tokens, c.Writer) {
			tokens = append(tokens, c.Writer)
		}
	}
	a.waiting = slices.DeleteFunc(a.waiting, func(c contender) bool {
		refused := slices.Contains(tokens, c.Writer)
		if refused {
			p.m.emit(Answer{c.Op, ErrOccupied})
		}
		return refused
	})
	a.refused = append(a.refused, tokens...)
	a.refused = a.refused[max(0, len(a.refused)-maxRevoked):]
}

// probe asks about the holder, unless another primary may have taken over.
func (p *primary) probe() {
	a := &p.arbiter
	if len(a.waiting) == 0 || !p.leaseHeld() {
		return
	}
	if !a.asking {
		a.asking = true
		for i := range a.waiting {
			a.waiting[i].asked = true
		}
	}
	p.m.emit(Probe{Round: a.round, Token: a.holder, Members: without(p.m.roster.All(), p.m.set.Self), Steady: p.m.now - a.steady})
}

func (p *primary) probed(in Probed) {
	a := &p.arbiter
	if len(a.waiting) == 0 || in.Round != a.round || !p.leaseHeld() {
		return
	}
	switch {
	case a.holder != p.m.state.Writer: // a write that was not exclusive has replaced it
	case in.Verdict == HolderAlive:
		a.recalled = nil
		for i := range a.waiting {
			a.waiting[i].alive = a.waiting[i].asked
		}
		p.refuse(func(c *contender) bool { return c.alive && (c.overtaken || p.m.now >= c.until) })
		p.beginRound()
		return
	case in.Verdict == HolderClosed:
		a.closed = a.holder
	case !slices.ContainsFunc(a.waiting, p.confirmed):
		p.recall()
		return
	default:
		p.revoke(a.holder)
	}
	a.recalled = nil
	p.reconsider()
}

// confirmed reports whether a contender's client is known to have been there lately.
func (p *primary) confirmed(c contender) bool {
	return !p.expired(c.Write) || slices.Contains(p.arbiter.recalled, c.Writer)
}

// recall returns the waiting writes to their nodes.
func (p *primary) recall() {
	a := &p.arbiter
	for _, w := range a.release(p.m.now) {
		a.recalled = append(a.recalled, w.Writer)
		p.m.emit(Answer{w.Op, ErrExpired})
	}
	a.recalled = a.recalled[max(0, len(a.recalled)-maxRevoked):]
}

// release ends the wait of all contenders, and returns their writes with the patience that they have left.
func (a *arbiter) release(now time.Duration) (writes []Write) {
	for _, c := range a.waiting {
		c.Patience = c.until - now
		writes = append(writes, c.Write)
	}
	a.waiting = nil
	return writes
}

// reconsider returns the waiting writes to the head of the queue.
func (p *primary) reconsider() {
	p.queue = append(p.arbiter.release(p.m.now), p.queue...)
	p.drain()
	p.pump()
}

func (p *primary) evict(e Evict) {
	if p.phase == open && !slices.Contains(p.m.state.Revoked, e.Token) {
		p.m.state.Guests.barEvicted(e)
		p.revoke(e.Token)
		p.reconsider()
	}
}

func (p *primary) revoke(token uint64) {
	s := &p.m.state
	s.Revoked = append(slices.Clone(s.Revoked[max(0, len(s.Revoked)+1-maxRevoked):]), token)
	p.commitRights()
}

// saveRights stores State.Revoked and State.Guests, and has each stream carry them ahead of its next record.
func (p *primary) saveRights() {
	p.m.save()
	for _, x := range p.peers {
		x.hasRevoked = false
	}
}

// commitRights also adds a record, by which revocationsStored knows that a quorum has them.
func (p *primary) commitRights() {
	p.saveRights()
	p.sequence(Write{})
	p.arbiter.revokedAt = p.m.last.Sequence
}

// sendRevoked sends State.Revoked and State.Guests if the member lacks them.
func (x *peer) sendRevoked() {
	if !x.hasRevoked {
		m := x.p.m
		x.put(Item{Kind: RevokedItem, Revoked: m.state.Revoked}, nil)
		if m.knows(x.name) && m.contact(x.name).hello.Revision >= guestsRevision {
			x.put(Item{Kind: GuestsItem, Guests: new(m.state.Guests)}, nil)
		}
	}
	x.hasRevoked = true
}

// revocationsStored reports whether the latest commitRights, and every write before it, is on the disks of a quorum, one member left out.
func (p *primary) revocationsStored(but *peer) bool {
	_, disk := p.quorum(but)
	return p.phase == open && min(disk, p.hard) >= max(p.first, p.arbiter.revokedAt)
}
