package membership

import (
	"time"

	"railyard/actors/internal/clusterpb"
)

// This file decides how many members make a quorum in a cluster that has outgrown Config.Quorum.

// quorum is Config.Quorum, or a majority if that is more: of the listed members, and of the cluster's size as any of them knows it. The
// list alone would not do, since those that a majority has removed could make another with one of its members.
//
// A client runs no grains, and must be able to remove all members that it has known.
func (r *roster) quorum() int {
	if r.client {
		return r.cfg.Quorum
	}
	listed, size := 1, r.peak
	for _, p := range r.peers {
		if p.listed != nil {
			listed++
			size = max(size, p.peak)
		}
	}
	return max(r.cfg.Quorum, max(listed, size)/2+1)
}

// updatePeak counts the members that have granted a ping since the last one was listed, and so never a crashed one beside its
// replacement. A removed member counts until its address refuses connections, or it is no longer called.
func (r *roster) updatePeak() {
	together, possible := 1, 1
	for _, p := range r.peers {
		if p.listed != nil && !p.granted.Before(r.lastListed) {
			together++
		}
		if p.record != nil && !p.left && !p.exited {
			possible++
		}
	}
	r.peak = min(max(r.peak, together), possible)
}

// noteExit records that nothing listens at the address of a lost member.
func (r *roster) noteExit(address string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if p := r.peers[address]; p != nil && !p.alive() {
		p.exited = true
	}
}

// noteGivenUp takes the suspects that a member confirms which has gone on without this one.
func (r *roster) noteGivenUp(now time.Time, answer *clusterpb.Signal) {
	if answer.GetRefused() == "" || answer.GetStranded() {
		return
	}
	for _, address := range answer.GetSilent() {
		if p := r.peers[address]; p != nil {
			if now.Sub(p.givenUp) >= r.cfg.silentAfter() {
				p.givenUpSince = now
			}
			p.givenUp = now
		}
	}
}

// keepsOut reports whether a silent member keeps this one from a cluster that has gone on without both. Only a quorum removes members
// otherwise, so this one would be stranded for good if most of its list had been replaced while it was away. It waits for Timeout,
// because all are silent in the first moment of a repair.
func (r *roster) keepsOut(now time.Time, p *peer) bool {
	givenUp := now.Sub(p.givenUp) < r.cfg.silentAfter() && now.Sub(p.givenUpSince) >= r.cfg.Timeout
	return givenUp && r.stranded && r.reached(now) >= r.cfg.Quorum
}

// checkSide keeps a client from removing members unless it has been on the side that goes on for a while. Stranded ones answer it too.
func (r *roster) checkSide(now time.Time) {
	members := 0
	for _, p := range r.peers {
		if now.Sub(p.heard) < r.cfg.silentAfter() {
			members++
		}
	}
	if r.client && r.hasQuorum() && members < r.cfg.Quorum {
		r.since = now
	}
}
