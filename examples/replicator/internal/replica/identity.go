package replica

import (
	"fmt"
	"slices"
)

// Format is the version of State, and of the protocol, that this release writes. Version 1 is unmarked.
const Format = 2

// Identity says which volume a copy belongs to, and to which branch of its history.
type Identity struct {
	ID       uint64   // random; 0 until the members have agreed on one
	Size     uint64   // of the volume when it got its ID
	Founders []uint64 // State.Founder of the disks that the volume was created on
	Legacy   bool     // the volume was stored in format 1, so a copy without an ID may belong to it
	Forks    []Fork   // forced recoveries, oldest first
}

// Fork is a forced recovery from one copy. Writes after At on the previous branch are not part of the volume.
type Fork struct {
	ID uint64 // random
	At Position
}

// String returns the ID in hexadecimal, or "" if there is none yet.
func (id Identity) String() string {
	if id.ID == 0 {
		return ""
	}
	return fmt.Sprintf("%016x", id.ID)
}

// settled reports whether the copy belongs to a volume.
func (id Identity) settled() bool { return id.ID != 0 || id.Legacy }

// Startup describes one start of a member.
type Startup struct {
	Seed uint64   // Settings.Seed
	Last Position // of the log
	New  bool     // the administrator says that the volume is new
	Lost string   // why the store may have lost something; empty if it has not
}

// Start returns the state to run with, given the stored one (zero for an empty disk). Make it durable before calling New.
func (s State) Start(o Startup) State {
	if s.Format < Format {
		s.Format, s.Identity.Legacy = Format, s.vouches()
	}
	switch {
	case o.Lost != "":
		s.distrust(o.Lost)
	case o.New && s.Identity.ID == 0 && !s.vouches() && s.Lost == "" && o.Last == Position{}:
		s = State{Format: Format, Whole: true, Founder: o.Seed}
	}
	return s
}

// Founding reports whether the member is waiting to create a volume with others.
func (s State) Founding() bool { return s.Founder != 0 && !s.Identity.settled() }

// vouches reports whether the member knows all that was acknowledged with its help.
func (s State) vouches() bool { return s.Whole || s.Filled }

// distrust makes the copy count for no more than an empty disk, until it has had a full resync.
func (s *State) distrust(why string) {
	s.Whole, s.Intact, s.Filled = false, false, false
	s.Fill, s.Floor, s.Founder, s.Lost = FillMark{}, Position{}, 0, why
}

// Survive declares this copy to be the volume, on a new branch of its history. It returns the state to save and the first roster of a new
// consensus, in which this member is alone and the others are joining. Acknowledged writes that the copy lacks are lost.
func (s State) Survive(set Settings, last Position, others []Name) (State, Roster) {
	fork := Fork{ID: set.Seed}
	if s.Whole { // otherwise any other copy may hold something that this one lacks
		fork.At = last
	} else {
		s.Rebuilt = last.Sequence + 1
	}
	if s.Identity.ID == 0 {
		s.Identity.ID, s.Identity.Size = set.Seed, set.Size
	}
	s.Identity.Forks = append(slices.Clone(s.Identity.Forks), fork)
	s.Whole, s.Intact, s.Lost, s.Lineage = true, false, "", nil
	self := []Name{set.Self}
	return s, Roster{Epoch: max(s.Promised, last.Epoch) + 1, Primary: set.Self, Members: self, InSync: self,
		Joining: sorted(without(others, set.Self)), Size: set.Size, Identity: s.Identity, Revised: true}
}

// proposeIdentity has the consensus choose an ID: for a new volume before its first epoch, for a version 1 volume after its upgrade.
func (m *Member) proposeIdentity() {
	if m.state.Identity.ID != 0 || m.roster.Identity.ID != 0 || m.roster.Primary != m.set.Self || m.now < m.asked {
		return
	}
	id := Identity{ID: m.set.Seed, Size: m.set.Size, Legacy: m.state.Identity.Legacy}
	if id.Legacy {
		if m.out == nil || m.out.phase != open {
			return
		}
	} else if id.Founders = m.founders(); len(id.Founders) < m.roster.Quorum() {
		return
	}
	m.asked = m.now + m.set.Retry
	m.emit(Propose{Command{Epoch: m.roster.Epoch, Identity: &id}})
}

// founders lists the disks that are ready to create the volume with this one.
func (m *Member) founders() []uint64 {
	if !m.state.Founding() {
		return nil
	}
	list := []uint64{m.state.Founder}
	for _, n := range m.up {
		if h := m.contact(n).hello; h.Founder != 0 {
			list = append(list, h.Founder)
		}
	}
	return list
}

// learnIdentity adopts the ID that the consensus has chosen, if this copy was part of the volume by then.
func (m *Member) learnIdentity() {
	if m.state.Identity.ID != 0 || m.roster.Identity.ID == 0 {
		return
	}
	if me := m.hello(); me.partOf(m.roster.Identity) {
		m.adopt(m.roster.Identity)
		m.review()
	}
}

// adopt makes id the identity of this copy, and tells the peers.
func (m *Member) adopt(id Identity) {
	m.state.Identity = id
	m.save()
	m.announce()
}

// announce sends a Hello to every peer that has sent one.
func (m *Member) announce() {
	for _, c := range m.contacts {
		if c.hello != nil {
			m.send(c.name, m.hello())
		}
	}
}

// startOver gives up whatever this copy claimed and its consensus has recorded, before it joins a volume as an empty disk.
func (m *Member) startOver() {
	m.stepDown()
	m.closeIn()
	for _, c := range m.contacts {
		m.admit(c.name, false)
	}
	m.state.distrust(m.state.Lost)
	m.state.Promised, m.state.Lineage, m.held, m.roster, m.claimed = 0, nil, nil, Roster{}, Stream{}
	m.emit(Forget{})
}
