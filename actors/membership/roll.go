package membership

import (
	"slices"
	"time"

	"railyard/actors/internal/nodeapi"
	"railyard/snapshot"
)

// This file derives what operators and probes are told about the members. Nothing in the protocol depends on it.

// failedFor is how long a member that has failed is shown, unless another takes its place.
const failedFor = 10 * time.Minute

// roll is the roster's memory for that purpose. Owner: roster.mu.
type roll struct {
	// met is set once every member has answered. It stays set, or one silent member would make all the others unready.
	met bool
	// failed has the removed members whose places are vacant, oldest first.
	failed []snapshot.Member
	// places is the size of the cluster with them.
	places int
}

func (r *roll) noteFailure(now time.Time, address, id string) {
	r.failed = append(r.failed, snapshot.Member{Address: address, ID: id, State: snapshot.MemberFailed, Since: now})
}

// publishRoll follows each update.
func (r *roster) publishRoll(now time.Time) {
	r.roll.met = r.roll.met || r.client || r.allAnswer(now)
	r.report.hooks.Unmet.Store(!r.roll.met)
	r.fillPlaces(now)
	roll := nodeapi.Roll{Silent: make(map[string]time.Time), Stranded: make(map[string]bool), Failed: slices.Clone(r.roll.failed)}
	if !r.client && !r.hasQuorum() {
		roll.Outside = snapshot.Member{Address: r.address, ID: idOf(r.self), State: snapshot.MemberNoQuorum}
	}
	for address, p := range r.peers {
		switch {
		case p.listed == nil || !r.silentFor(now, address, r.cfg.silentAfter()):
		case now.Sub(p.signaled) < r.cfg.silentAfter():
			roll.Stranded[idOf(p.listed)] = true
		case p.signaled.After(p.seen):
			roll.Silent[idOf(p.listed)] = p.signaled
		default:
			roll.Silent[idOf(p.listed)] = p.seen
		}
	}
	r.report.hooks.Census.SetRoll(roll)
}

// allAnswer reports whether this member is granted by each member that it lists, and by as many as any of them knows.
func (r *roster) allAnswer(now time.Time) bool {
	members := r.size()
	for _, p := range r.peers {
		if p.listed != nil {
			members = max(members, p.records)
		}
	}
	return r.hasQuorum() && r.answering(now) >= members && (members > 1 || r.report.triedSeeds())
}

// fillPlaces forgets the failed members that have returned or been replaced, or were removed long ago. It goes by the cluster's size, since
// a replacement may join before the removal, and a member that restarts meanwhile replaces only itself.
func (r *roster) fillPlaces(now time.Time) {
	listed, together := r.ownVote(), r.ownVote()
	for _, p := range r.peers {
		if p.listed != nil {
			listed++
			if !p.granted.Before(r.lastListed) {
				together++
			}
		}
	}
	roll := &r.roll
	for len(roll.failed) > 0 && now.Sub(roll.failed[0].Since) >= failedFor {
		roll.failed = roll.failed[1:]
		roll.places--
	}
	roll.places = max(roll.places, together)
	roll.failed = slices.DeleteFunc(roll.failed, func(m snapshot.Member) bool {
		p := r.peers[m.Address]
		return p != nil && p.listed != nil
	})
	vacant := max(roll.places-listed, 0)
	roll.failed = roll.failed[max(len(roll.failed)-vacant, 0):]
	if len(roll.failed) == 0 {
		roll.places = min(roll.places, listed)
	}
}

// spare returns how many more members may fail before the rest lose their quorum. That is not a client's own, which may be smaller.
func (r *roster) spare(now time.Time) int {
	well, listed, size := r.ownVote(), r.ownVote(), 0
	if !r.client { // a client's peak counts the client
		size = r.peak
	}
	for address, p := range r.peers {
		if p.listed != nil {
			listed++
			size = max(size, p.peak)
			if !r.silentFor(now, address, r.cfg.silentAfter()) {
				well++
			}
		}
	}
	return max(well-max(r.cfg.Quorum, max(listed, size)/2+1), 0)
}
