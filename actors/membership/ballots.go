package membership

import (
	"math/rand/v2"
	"slices"
	"time"

	"railyard/actors/internal/clusterpb"
)

// This file makes the voters follow the view. It decides who proposes what, and when. Only voters.go and quorum.go make that safe.

// isOld reports whether a listed member runs v0.13.0.
func isOld(p *peer) bool { return p.listed != nil && p.timeout > 0 && p.voters == nil }

// mergeVoters takes what the sender of a signal knows. It precedes that member's grant, so no grant counts toward outdated voters. A client
// is no source, since it may have outlived the cluster that it knows.
func (r *roster) mergeVoters(now time.Time, s *clusterpb.Signal) {
	theirs, before := s.GetVoters(), r.voters
	if theirs == nil || s.GetClient() || r.besideOld {
		return
	}
	if p := r.peers[s.GetFrom()]; r.voters.merge(theirs, r.runs()) && p != nil { // only an answer has the seats
		p.pinged = time.Time{}
		r.wake()
	}
	installed := r.voters.origin != before.origin || r.voters.digest != before.digest || r.voters.version != before.version
	if installed || r.voters.accepted != before.accepted {
		r.updateExits()
	}
	for _, voter := range theirs.GetEnded() {
		if r.seated(voter) {
			r.exits[voter] = ended
		}
	}
	if r.voters.promised > before.promised {
		r.notBefore = now.Add(r.pace.silentAfter()) // another member's ballot gets the time to end
	}
	if installed || r.voters.leads() && r.voters.backs(theirs) {
		r.wake()
	}
}

// runs reports whether this node is a member with a quorum.
func (r *roster) runs() bool { return !r.client && r.hasQuorum() }

// checkListed notes which members cannot vote, and whether one has yet to show its voters. A member gives up its own only with their
// majority: otherwise it could lend old members a quorum while the other voters have one too.
func (r *roster) checkListed(now time.Time) {
	r.unheard = r.count(func(p *peer) bool { return p.listed != nil && p.timeout == 0 && now.Sub(p.seen) < r.pace.silentAfter() }) > 0
	r.besideOld = r.count(isOld) > 0 && (r.hasQuorum() || len(r.voters.seats) == 0)
	if r.besideOld {
		r.voters = agreement{origin: besideOldMembers}
		clear(r.exits)
	}
}

// proposer returns the peer that changes the voters, or nil if this member does: the longest serving with a quorum, or else the one with
// the lowest address.
func (r *roster) proposer(now time.Time) (first *peer) {
	able := func(p *peer) bool { return p != nil && p.listed != nil && p.voters.GetRunning() && r.reachable(now)(p) }
	for _, s := range r.voters.seats {
		if p := r.holder(s); s == r.seat || able(p) {
			return p
		}
	}
	lowest := r.address
	for address, p := range r.peers {
		if address < lowest && able(p) {
			lowest, first = address, p
		}
	}
	return first
}

// wanted returns the voters without those that have gone. It adds the members with a quorum only if they and all voters answer, and have
// since the last one was listed, or a crash loop would pile up dead voters.
func (r *roster) wanted(now time.Time) []seat {
	gone := r.absent(r.voters.seats, func(p *peer) bool { return p.listed != nil && !r.hasFailed(now, p.listed.GetAddress()) })
	seats := slices.DeleteFunc(slices.Clone(r.voters.seats), func(s seat) bool { return slices.Contains(gone, s) })
	together := func(p *peer) bool { return grantedSince(r.lastListed)(p) && r.reachable(now)(p) }
	if len(r.absent(seats, together)) > 0 {
		return seats
	}
	seated := make(map[*peer]bool, len(seats))
	for _, s := range seats {
		seated[r.holder(s)] = true
	}
	if !r.votes() {
		seats = append(seats, r.seat)
	}
	for _, p := range r.peers {
		if together(p) && p.voters.GetRunning() && !seated[p] {
			seats = append(seats, seatOf(p.record))
		}
	}
	return seats
}

// vote takes the next step toward the wanted voters, if this member is the proposer.
func (r *roster) vote(now time.Time) {
	v := &r.voters
	r.admitting = false
	if !r.runs() || r.besideOld || v.version == 0 && (r.unheard || !r.report.triedSeeds()) {
		return
	}
	switch {
	case v.leads():
		if !r.carries(v.seats, func(p *peer) bool { return p.listed != nil && v.backs(p.voters) }) {
			return
		}
		v.advance(r.wanted(now), now.UnixNano()+rand.Int64N(int64(time.Microsecond))) // two foundings can have the same time
		r.updateExits()
	case r.proposer(now) != nil:
		return
	case now.Before(r.notBefore) || len(v.next) == 0 && slices.Equal(r.wanted(now), v.seats):
		if r.admitting = len(v.seats) <= r.count(isListed); r.admitting { // a newcomer need not wait for the next round of pings
			r.pingSince(r.lastListed)
		}
		return
	default:
		v.open(rand.Uint32())
	}
	r.pingAll()
	r.wake()
}

// announceQuorum tells the proposer that this newcomer may vote.
func (r *roster) announceQuorum(now time.Time) {
	if p := r.proposer(now); p != nil && !r.client && !r.votes() {
		p.pinged = time.Time{}
	}
}
