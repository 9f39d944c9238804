package replica

import (
	"time"
)

// Status is how things stand at a member.
type Status struct {
	Epoch   uint64
	Primary Name // as far as this member knows
	Leads   bool // it is the primary, or about to be
	Open    bool // and answers clients
	Whole   bool // the image is that of Last
	Intact  bool // it is being resynced, but can take over
	Last    Position
	Commit  uint64 // acknowledged at the level, at a primary
	Damaged int    // extents that cannot be read here, and are not mended yet
	Differs uint64 // extents that a verification found to differ, at a primary
	Peers   []PeerStatus
	Writer  uint64 // token of the newest connection that has written

	VolumeID   string // empty until the members have agreed on one
	Generation int    // forced recoveries in the volume's history
	Waiting    []Wait

	Verifications uint64 // begun by this primary
	Verifying     bool
	Repaired      int // extents of the primary, since the latest verification began

	DiskFault    string // why this member's disk counts as failed; empty if it works
	SteppedAside bool   // it has given up its roles because of that
	Degraded     []Name // members whose copies are missing or lag, as far as this one knows

	Revoked       []uint64 `json:",omitempty"` // tokens of the connections that must not write
	Barred        []Name   `json:",omitempty"` // nodes whose new connections must not write
	RevokedStored bool     `json:",omitempty"` // at a primary: a quorum has every eviction and admission, and no revoked write can land
}

// PeerStatus is how a primary sees a member.
type PeerStatus struct {
	Name         Name
	InSync       bool // and counted on
	Running      bool // a stream is open
	Filling      bool
	Left, Total  int    // extents that are still to be copied or compared, of how many
	Behind       uint64 // records that are not on its disk
	BytesBehind  int    // of those that are in memory
	LeaseGranted time.Duration
	Verified     bool // the latest verification has compared every extent
	Repaired     int  // extents, in that verification
	Refusal      Wait `json:",omitzero"` // why it is not admitted
}

// Holder returns the connection that a Quit would be about, or 0.
func (m *Member) Holder() uint64 { return m.state.Guests.Holder }

// Status returns the current status.
func (m *Member) Status() Status {
	s := Status{Epoch: m.roster.Epoch, Primary: m.roster.Primary, Whole: m.whole(), Last: m.last, Damaged: len(m.damage),
		Writer: m.state.Writer, VolumeID: m.state.Identity.String(), Generation: len(m.state.Identity.Forks), Waiting: m.waiting(),
		Intact: m.state.Intact, DiskFault: m.disk.fault, SteppedAside: m.disk.aside, Degraded: m.degraded(), Revoked: m.state.Revoked,
		Barred: m.state.Guests.Barred()}
	if m.claimed.Epoch > s.Epoch { // with a hung disk the consensus learns nothing, and clients still have to find the primary
		s.Epoch, s.Primary = m.claimed.Epoch, m.claimed.Peer
	}
	if m.out == nil {
		return s
	}
	p := m.out
	s.Leads, s.Open, s.Commit, s.Differs = true, p.phase == open, p.commit, p.differs
	s.Verifications, s.Verifying, s.Repaired = p.verifications, p.verifying(), p.repaired
	s.RevokedStored = p.revocationsStored(nil)
	for _, x := range p.peers {
		bytes := 0
		for _, rec := range p.after(x.durable) {
			bytes += len(rec.Data)
		}
		s.Peers = append(s.Peers, PeerStatus{Name: x.name, InSync: x.inSync(), Running: x.stage == running, Filling: x.filling,
			Left: x.work.left(), Total: x.total, BytesBehind: bytes, LeaseGranted: x.grant,
			Verified: x.audit.complete && !x.audit.running, Repaired: x.audit.repaired, Refusal: m.refusalOf(x.name),
			Behind: m.last.Sequence - min(x.durable, m.last.Sequence)})
	}
	return s
}
