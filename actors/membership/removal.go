package membership

import (
	"slices"
	"time"
)

// This file decides when a silent member is removed. memberlist's verdict alone would not do: it may be a minority's, and it is late when
// clients or several members have gone. So the members also ask each other, in their pings.

// silentFor reports whether the member at an address is unknown, or has been silent for that long.
func (r *roster) silentFor(now time.Time, address string, long time.Duration) bool {
	p := r.peers[address]
	return p == nil || now.Sub(p.seen) >= long
}

// suspects returns the addresses that this node's pings ask about.
func (r *roster) suspects(now time.Time) (addresses []string) {
	for address, p := range r.peers {
		if p.listed != nil && r.silentFor(now, address, r.cfg.Timeout) {
			addresses = append(addresses, address)
		}
	}
	return addresses
}

// confirmSuspects returns those of the asker's suspects that are silent here too. It takes less silence than the asker needs to ask, so
// that only a member which does receive from a suspect objects.
func (r *roster) confirmSuspects(now time.Time, suspects []string) []string {
	return slices.DeleteFunc(slices.Clone(suspects), func(address string) bool { return !r.silentFor(now, address, r.cfg.lease()) })
}

// allConfirm reports whether the members that have lately answered the question about a suspect make a quorum, and all confirm it. A
// member with v0.10.0 never does.
func (r *roster) allConfirm(now time.Time, address string) bool {
	firstAsked := r.peers[address].seen.Add(r.cfg.Timeout)
	votes := r.ownVote()
	for _, p := range r.peers {
		if p.listed == nil || p.granted.Before(firstAsked) || now.Sub(p.granted) >= r.cfg.lease() {
			continue
		}
		if !slices.Contains(p.confirmed, address) {
			return false
		}
		votes++
	}
	return votes >= r.cfg.Quorum
}

// mayRemove reports whether a member has been silent for long enough, while this node had a quorum, and the others miss it too.
func (r *roster) mayRemove(now time.Time, address string) bool {
	leaseOver := r.silentFor(now, address, r.cfg.removeAfter())
	inMajority := r.hasQuorum() && now.Sub(r.since) >= r.cfg.Timeout
	return leaseOver && inMajority && (!r.peers[address].alive() || r.allConfirm(now, address))
}

// nearsRemoval reports whether a listed member is in the last part of the silence after which it is removed.
func (r *roster) nearsRemoval(now time.Time, address string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	p := r.peers[address]
	return p != nil && p.listed != nil && r.silentFor(now, address, r.cfg.lease()) && !r.silentFor(now, address, r.cfg.removeAfter())
}

// silentMembers returns when those were last seen that have missed several pings, by ID.
func (r *roster) silentMembers(now time.Time) map[string]time.Time {
	silent := make(map[string]time.Time)
	for address, p := range r.peers {
		if p.listed != nil && r.silentFor(now, address, r.cfg.silentAfter()) {
			silent[idOf(p.listed)] = p.seen
		}
	}
	return silent
}
