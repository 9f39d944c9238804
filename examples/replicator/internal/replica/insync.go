package replica

import "slices"

// caughtUp is how many records a member may be behind when it is taken in: that is no matter of safety, only of how soon it helps.
const caughtUp = 256

// rosterChanged looks which members count.
func (p *primary) rosterChanged() {
	r := &p.m.roster
	p.followRoster()
	for _, x := range p.peers {
		if x.dropped && r.Has(x.name) && r.Version > x.droppedVersion {
			x.dropped = false
		}
	}
	p.proposed = 0
	p.consider()
	p.advance()
	p.settle()
}

// drop stops counting on a member, if all that is acknowledged is at a quorum of the others.
func (p *primary) drop(x *peer) {
	if p.phase != open || p.transition != nil || !x.inSync() {
		return
	}
	n := 0
	for _, name := range p.m.roster.InSync {
		stays := func(o *peer) bool { return o.name == name && o != x && !o.dropped }
		if name == p.m.set.Self || slices.ContainsFunc(p.peers, stays) {
			n++
		}
	}
	commit, hard := p.reached(x)
	if n < p.m.roster.Quorum() || commit < p.commit || hard < p.hard {
		return
	}
	if len(p.m.state.Revoked) > 0 && !p.revocationsStored(x) { // unlike a write, an eviction must not be lost at LevelA
		return
	}
	x.dropped, x.droppedVersion = true, p.m.roster.Version
	p.proposed = 0
}

// settle drops who does not get on, begins with those that have to be filled, and has the roster say what is so.
func (p *primary) settle() {
	if p.phase < opening {
		return
	}
	m := p.m
	for _, x := range p.peers {
		if x.stalled() && x.stage < running || x.stage == planning {
			p.drop(x)
		}
		if x.stage != planning || m.roster.Version < x.confirmed {
			continue
		}
		if x.waitingSince == 0 {
			x.waitingSince = m.now
		}
		// A member leaves the set before its resync, so that a quorum of whole copies remains. If it is needed, or cannot be left
		// out, it is resynced anyway.
		needed := p.phase == opening || m.now-x.waitingSince > m.set.Stall && !x.dropped
		if !m.roster.Has(x.name) || needed && !p.spares(x) {
			x.begin()
		}
	}
	p.promote()
	p.propose()
}

// spares reports whether the resync of a whole copy should wait for another in-sync member to catch up, so that the primary does not
// hold the only complete copy meanwhile.
func (p *primary) spares(x *peer) bool {
	return x.wasWhole && slices.ContainsFunc(p.peers, func(o *peer) bool {
		return o.inSync() && o.wasWhole && o.stage == running && (o.filling || o.durable < p.first)
	})
}

// caughtUp reports whether the member is close enough to be counted on.
func (x *peer) caughtUp() bool {
	return x.current() && !x.stalled() && x.durable+caughtUp >= x.p.m.last.Sequence && x.durable > 0
}

// replicating reports whether a record is still on its way to a quorum of the members in sync. Clients wait for that in any case, so the
// time does not count against a handover or a change of members.
func (p *primary) replicating(sequence uint64) bool {
	_, disk := p.quorumOf(p.m.roster.InSync, p.m.roster.Quorum(), nil)
	return disk < sequence && slices.ContainsFunc(p.peers, func(x *peer) bool { return x.counts() && x.durable < sequence && x.moving() })
}

// propose asks for the roster that is due, again and again until it has changed. It does so before the epoch is open too: the quorum
// that opens it may need a member that was out of sync.
func (p *primary) propose() {
	switch {
	case p.m.now < p.proposed:
	case p.transition != nil:
		p.proposeTransition()
	default:
		p.proposeInSync(slices.ContainsFunc(p.peers, func(x *peer) bool { return p.m.roster.Version < x.confirmed }))
	}
}

// proposeInSync proposes the in-sync set if it differs from the roster's, or anyway.
func (p *primary) proposeInSync(anyway bool) {
	m := p.m
	belongs := func(x *peer) bool {
		return x.inSync() || x.caughtUp() && !m.roster.Has(x.name) && slices.Contains(m.roster.Members, x.name)
	}
	differs := func(x *peer) bool { return belongs(x) != m.roster.Has(x.name) }
	if !anyway && m.roster.Has(m.set.Self) && !slices.ContainsFunc(p.peers, differs) {
		return // as nearly always
	}
	set := []Name{m.set.Self}
	for _, x := range p.peers {
		if belongs(x) {
			set = append(set, x.name)
		}
	}
	slices.Sort(set)
	p.proposed = m.now + m.set.Retry
	m.emit(Propose{Command{Epoch: m.roster.Epoch, Version: m.roster.Version, InSync: set}})
}
