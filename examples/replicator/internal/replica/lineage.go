package replica

import (
	"cmp"
	"slices"
)

const maxTenures = 16

// Tenure is what is known of one epoch.
type Tenure struct {
	Epoch     uint64
	Seed      uint64 // of its primary
	First     uint64 // its first record
	Committed uint64 // a record of it that was on the disks of a quorum; 0: none is known
}

// Lineage is the newest tenures that a member has heard of, in order. The protocol alone never lets two lineages conflict. They do
// when a majority has gone back in time unannounced, as with snapshots of virtual machines. Level A, which may discard acknowledged
// writes, keeps none.
type Lineage []Tenure

// conflicts reports whether an epoch has had two primaries, or has begun without a record that was committed before.
func (l Lineage) conflicts(other Lineage) bool {
	discards := func(later, earlier Tenure) bool {
		return earlier.Epoch < later.Epoch && later.First <= earlier.Committed
	}
	for _, a := range l {
		for _, b := range other {
			if a.Epoch == b.Epoch && a.Seed != b.Seed || discards(a, b) || discards(b, a) {
				return true
			}
		}
	}
	return false
}

// committed returns the newest record that is known to be committed.
func (l Lineage) committed() Position {
	for _, t := range slices.Backward(l) {
		if t.Committed > 0 {
			return Position{t.Epoch, t.Committed}
		}
	}
	return Position{}
}

// learn adds to the member's lineage, and reports whether anything was new. It queues no saves behind a failed disk.
func (m *Member) learn(more Lineage) bool {
	all := slices.Concat(m.state.Lineage, more)
	slices.SortFunc(all, func(a, b Tenure) int {
		return cmp.Or(cmp.Compare(a.Epoch, b.Epoch), cmp.Compare(b.Committed, a.Committed))
	})
	all = slices.CompactFunc(all, func(a, b Tenure) bool { return a.Epoch == b.Epoch })
	all = all[max(0, len(all)-maxTenures):]
	if m.set.Level == LevelA || m.disk.fault != "" || slices.Equal(all, m.state.Lineage) {
		return false
	}
	m.state.Lineage = all
	m.save()
	return true
}

// recordTenure saves and announces how far this epoch has come, at most once per Retry.
func (p *primary) recordTenure() {
	m := p.m
	t := Tenure{Epoch: p.epoch, Seed: m.set.Seed, First: p.first}
	if p.hard >= p.first {
		t.Committed = p.hard
	}
	if p.phase >= opening && m.now >= p.recorded && m.learn(Lineage{t}) {
		p.recorded = m.now + m.set.Retry
		m.announce()
	}
}
