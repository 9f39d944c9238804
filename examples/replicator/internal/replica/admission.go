package replica

import (
	"fmt"
	"slices"
)

// Hello describes a member to a peer. Members exchange nothing else, and no consensus traffic, unless their Hellos are compatible.
type Hello struct {
	Format int
	Name   Name
	Seed   uint64 // differs after a restart

	Volume, Size uint64
	Level        Level
	Shared       string

	Identity       Identity
	Lineage        Lineage
	Founder        uint64
	Used           bool // the copy holds, or has held, records
	Whole, Vouches bool
	Last           Position

	Epoch, Version uint64 // of the sender's roster
	Members        []Name // in that roster, joining ones included

	// Revision says which messages the sender knows, within its Format.
	Revision    int    `json:",omitempty"`
	DiskFault   string `json:",omitempty"` // why the sender's disk counts as failed
	DiskDelayed bool   `json:",omitempty"` // it has lately used half of its deadline
}

// guestsRevision is the newest Hello.Revision. It adds GuestsItem.
const guestsRevision = 4

// decision is what a member does about a peer.
type decision uint8

const (
	ignore  decision = iota // exchange only Hellos
	accept                  // both hold the same volume
	inherit                 // take the peer's identity and keep the data
	rejoin                  // take the peer's identity and be resynced in full
)

// decide compares two Hellos. The Wait is set if only an administrator can make them compatible.
func decide(me, peer *Hello) (decision, Wait) {
	a, b := me.Identity, peer.Identity
	switch {
	case me.Volume != peer.Volume:
		return ignore, Wait{WaitSettings, fmt.Sprintf("%s has another --volume than %s", peer.Name, me.Name), remedySettings}
	case me.Level != peer.Level:
		return ignore, mismatch(me, peer, "--level "+me.Level.letter(), "--level "+peer.Level.letter())
	case me.Shared != peer.Shared:
		return ignore, mismatch(me, peer, fmt.Sprintf("%q", me.Shared), fmt.Sprintf("%q", peer.Shared))
	case a.ID == 0 && b.ID == 0:
		return decideUnnamed(me, peer)
	case a.ID == 0 || a.ID == b.ID && len(a.Forks) < len(b.Forks):
		return follow(me, peer)
	case b.ID == 0 || a.ID == b.ID && len(a.Forks) > len(b.Forks):
		d, why := follow(peer, me)
		if d == inherit {
			return accept, why
		}
		return ignore, why
	case a.ID != b.ID:
		return ignore, unrelated(me, peer)
	case !slices.Equal(a.Forks, b.Forks), me.Lineage.conflicts(peer.Lineage):
		return ignore, diverged(me, peer)
	case b.Legacy && !a.Legacy:
		return inherit, Wait{}
	}
	return accept, Wait{}
}

// decideUnnamed handles two copies without an ID: each is empty, is creating a volume, or comes from version 1.
func decideUnnamed(me, peer *Hello) (decision, Wait) {
	switch {
	case me.Size != peer.Size:
		return ignore, otherSize(me, peer)
	case me.Identity.Legacy && peer.Identity.Legacy:
		return accept, Wait{}
	case peer.Identity.Legacy && peer.Used:
		return rejoin, Wait{}
	case peer.Identity.Legacy && peer.Whole:
		return inherit, Wait{}
	case me.Identity.Legacy || me.Founder == 0 || peer.Founder == 0:
		return ignore, Wait{}
	case !slices.Equal(me.Members, peer.Members):
		return ignore, mismatch(me, peer, "the members "+joinNames(me.Members), joinNames(peer.Members))
	}
	return accept, Wait{}
}

// follow decides for x, which has no ID or has missed a forced recovery, about the volume that lead holds.
func follow(x, lead *Hello) (decision, Wait) {
	id, known := lead.Identity, len(x.Identity.Forks)
	switch {
	case x.Size < id.Size || x.Size > lead.Size:
		return ignore, otherSize(x, lead)
	case x.partOf(id):
		return inherit, Wait{}
	case x.Identity.ID == 0 && x.Used && (!x.Identity.Legacy || !id.Legacy), known > len(id.Forks):
		return ignore, unrelated(x, lead)
	case !slices.Equal(x.Identity.Forks, id.Forks[:known]),
		slices.ContainsFunc(id.Forks[known:], func(f Fork) bool { return f.At.Before(x.Last) }):
		return ignore, diverged(x, lead)
	case !slices.Contains(lead.Members, x.Name):
		return ignore, notMember(x.Name)
	}
	return rejoin, Wait{}
}

// partOf reports whether a copy without an ID belonged to the volume when that got its ID. A disk that was started as new but is not
// among the founders has replaced one, and must not pass for a member that has merely seen no writes.
func (h *Hello) partOf(id Identity) bool {
	if h.Identity.ID != 0 || len(id.Forks) > 0 {
		return false
	}
	return slices.Contains(id.Founders, h.Founder) || id.Legacy && h.Identity.Legacy && (h.Used || h.Founder == 0)
}

// letter returns the level as administrators write it.
func (l Level) letter() string {
	if l < LevelA || l > LevelC {
		return fmt.Sprint(uint8(l))
	}
	return string(rune('A' + l - LevelA))
}
