package railset

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"railyard/endpoint/session"
	"railyard/rail"
	"railyard/rail/paths"
	"railyard/wire"
)

// This file takes NICs out of service without a failover:
//
//	the draining node                                  its peer
//	marks the NIC, and stops sending on its rails
//	sends a path report with serial n           ───▶   stops sending on those rails
//	                                                   waits until nothing is in flight there
//	waits until nothing is in flight there      ◀───   sends Vacated: n
//	waits until the other rails are proven      ◀───   repeats it when its verdict on the other rails changes
//
// Each end sees only the loss in the direction in which it sends, so both judge the rails that remain.

// Drains maps the name of each drained NIC of a node to whether its drain was forced. It is replaced, never changed.
type Drains map[string]bool

// NICName returns the name under which the NIC of an address is drained: its interface, or the address if that is unknown.
func NICName(a paths.Address) string { return cmp.Or(a.NIC, a.Bound) }

// Has reports whether a NIC is drained.
func (d Drains) Has(name string) bool {
	_, drained := d[name]
	return drained
}

// With returns the drains with more NICs, and those of the NICs that were not drained before. A forced drain stays forced.
func (d Drains) With(names []string, force bool) (next Drains, added []string) {
	next = make(Drains)
	maps.Copy(next, d)
	for _, name := range names {
		if !next.Has(name) {
			added = append(added, name)
		}
		next[name] = next[name] || force
	}
	return next, added
}

// Without returns the drains without some NICs, and those of the NICs that were drained.
func (d Drains) Without(names []string) (next Drains, removed []string) {
	next = maps.Clone(d)
	for _, name := range names {
		if next.Has(name) {
			delete(next, name)
			removed = append(removed, name)
		}
	}
	return next, removed
}

// Mark returns the addresses with their drain flags set.
func (d Drains) Mark(addresses []paths.Address) []paths.Address {
	if len(d) == 0 {
		return addresses
	}
	list := slices.Clone(addresses)
	for i, a := range list {
		list[i].Forced, list[i].Drained = d[NICName(a)]
	}
	return list
}

// confirmation says that the drains in the path report with a serial are in force, and how the remaining rails deliver.
type confirmation struct {
	serial uint64
	verdict
}

// verdict is one end's judgment of the rails that a drain leaves. The zero value has no objection.
type verdict struct{ proving, degraded bool }

// vacated holds the latest confirmation of each end.
type vacated struct{ sent, received confirmation }

func (v *vacated) receive(m *wire.Devices) {
	if m.GetVacated() >= v.received.serial {
		v.received = confirmation{m.GetVacated(), verdict{proving: m.GetProving(), degraded: m.GetDegraded()}}
	}
}

// owesConfirmation reports whether the peer's report in force has a drain that this end has not confirmed without an objection.
func (s *state) owesConfirmation() bool {
	settled := s.vacated.sent.serial >= s.reports.applied && s.vacated.sent.verdict == verdict{}
	return !settled && s.reports.topology.Remote.HasDrains()
}

// judgeRemaining returns this end's verdict. If no rail remains it has no objection, since the peer sees that for itself.
func (s *state) judgeRemaining() (v verdict) {
	for _, r := range s.rails.list {
		switch lane := s.view.lane(r.ID); {
		case !lane.works() || useOf(r.policy) >= session.Draining:
		case lane.degraded:
			v.degraded = !v.proving
		case lane.proving:
			v = verdict{proving: true}
		default:
			return verdict{}
		}
	}
	return v
}

// peersVerdict returns the peer's verdict on this node's present drains, and whether it has confirmed them.
func (s *state) peersVerdict() (v verdict, confirmed bool) {
	if confirmed = s.view.handshaken() && s.vacated.received.serial >= s.reports.ours.Serial; confirmed {
		v = s.vacated.received.verdict
	}
	return v, confirmed
}

func isDrained(a paths.Address) bool { return a.Drained }

// confirmDrain confirms the peer's drains once all drained rails are vacant.
func (s *Set) confirmDrain() {
	busy := func(r *Rail) bool { return r.policy.Drained && !s.view.lane(r.ID).vacant }
	if !s.owesConfirmation() || slices.ContainsFunc(s.rails.list, busy) {
		return
	}
	if c := (confirmation{s.reports.applied, s.judgeRemaining()}); c != s.vacated.sent {
		s.vacated.sent = c
		s.emit(Send{&wire.Devices{Vacated: c.serial, Proving: c.proving, Degraded: c.degraded}})
	}
}

// drainProgress returns how far the drain of the local addresses that match has come with this peer. last means that only they reach
// the peer. Rails on the addresses that are unavailable count as no alternative, whatever the topology says so far. With strict, neither
// does a degraded rail, and the drain is not done until an alternative has proven in both directions that it is not.
func (s *state) drainProgress(matches, unavailable func(paths.Address) bool, strict bool) (done, last bool) {
	t := s.reports.topology
	if t == nil {
		return true, false
	}
	connected, vacant, elsewhere, proven := false, true, false, false
	heard := s.opening.pending() // its handshakes may have carried a report from before the drain
	for _, r := range s.rails.list {
		switch lane, path := s.view.lane(r.ID), s.advertisedPath(r.Path); {
		case !t.DependsOn(path, matches):
			heard = heard || lane.up && (lane.carries || r.MayCarry())
			if lane.works() && !lane.probation && useOf(r.policy) < session.Draining && !t.DependsOn(path, unavailable) &&
				(!strict || !lane.degraded) {
				elsewhere, proven = true, proven || !strict || !lane.proving
			}
		case lane.connected && r.policy.Carries():
			connected, vacant = true, vacant && r.policy.Drained && lane.vacant
		}
	}
	inbound, confirmed := s.peersVerdict()
	if !connected { // a handshake may be about to connect the NIC, so a peer that can learn of the drain must do so first
		return confirmed || !heard || !s.view.handshaken() || !t.Local.HasDrains(), false
	}
	if strict && inbound != (verdict{}) {
		proven, elsewhere = false, elsewhere && !inbound.degraded
	}
	return vacant && confirmed && proven, !elsewhere
}

// draining reports whether a drain of this node is still in progress with this peer.
func (s *state) draining() bool {
	if t := s.reports.topology; t == nil || !t.Local.HasDrains() {
		return false
	}
	done, _ := s.drainProgress(isDrained, isDrained, false)
	return !done || slices.ContainsFunc(s.view.lanes, func(l lane) bool { return l.up && l.proving })
}

// Needs reports whether traffic with this peer may still cross a drained NIC: its drain is not complete, or it is the last resort.
func (s *state) Needs(nic string) bool {
	done, _ := s.drainProgress(func(a paths.Address) bool { return NICName(a) == nic }, isDrained, false)
	return !done || slices.ContainsFunc(s.view.lanes, func(l lane) bool { return l.up && l.proving })
}

// DegradedRails describes the rails that work but are degraded, to explain why a drain is refused. It is empty if there are none.
func (s *state) DegradedRails() (text string) {
	var listed []paths.Path
	for _, r := range s.rails.list {
		if lane := s.view.lane(r.ID); lane.degraded && !r.policy.Drained && !slices.Contains(listed, r.Path) {
			listed, text = append(listed, r.Path), text+fmt.Sprintf("; rail %d from %s is degraded: %v", r.ID, r.Local, lane.shortfall)
		}
	}
	if s.reports.ours == nil {
		return text
	}
	if inbound, _ := s.peersVerdict(); inbound.degraded {
		text += "; the other rails are degraded in the direction from the peer, whose status has the reason"
	}
	return text
}

// Drain follows a request to drain some NICs with one peer. The caller asks Isolates for every peer, adds the NICs to the node's Drains,
// sends Resurvey to every set, and then calls Check until each peer is done.
type Drain struct {
	names []string
	force bool
	// giveUpAt is when the drain fails if the peer still has no other path.
	giveUpAt alarm
}

// NewDrain returns a drain of the named NICs. A forced one may cut a peer off.
func NewDrain(names []string, force bool) *Drain { return &Drain{names: names, force: force} }

// lastPathPatience is how long a drain in progress tolerates that the other paths do not work.
const lastPathPatience = time.Second

// ErrUndrained ends a drain whose NIC was put back in service before the drain was complete.
var ErrUndrained = errors.New("it was undrained meanwhile")

func (d *Drain) progress(peer *Snapshot, drains Drains) (done, last bool) {
	done, last = peer.drainProgress(
		func(a paths.Address) bool { return slices.Contains(d.names, NICName(a)) },
		func(a paths.Address) bool { return drains.Has(NICName(a)) }, !d.force)
	return done, last && !d.force
}

// Isolates reports whether the drain must be refused, because it is not forced and would take the last sound path to a peer.
func (d *Drain) Isolates(peer *Snapshot, drains Drains) bool {
	_, last := d.progress(peer, drains)
	return last
}

// Check reports whether the drain is complete with a peer. If it is not, the caller checks again with the peer's next snapshot, or at
// Deadline. The error is ErrUndrained, or rail.ErrLastPath if the other paths have failed; the caller then undoes the drain.
func (d *Drain) Check(now time.Duration, peer *Snapshot, drains Drains) (done bool, err error) {
	if slices.ContainsFunc(d.names, func(name string) bool { return !drains.Has(name) }) {
		return false, ErrUndrained
	}
	done, last := d.progress(peer, drains)
	switch {
	case !last:
		d.giveUpAt = 0
	case d.giveUpAt.expire(now):
		return false, rail.ErrLastPath
	default:
		d.giveUpAt.advance(now + lastPathPatience)
	}
	return done, nil
}

// Deadline returns when Check must be called again at the latest, or 0.
func (d *Drain) Deadline() time.Duration { return time.Duration(d.giveUpAt) }
