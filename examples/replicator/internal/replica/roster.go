package replica

import (
	"errors"
	"fmt"
	"slices"
)

// Name names a member: the address of its node.
type Name string

// Roster is what all members agree on, through a consensus that is not part of this package. Owner: the consensus; every
// other holder has a copy, perhaps an old one.
type Roster struct {
	Epoch   uint64 // counts primaries; 0: there was none yet
	Version uint64 // counts changes of the in-sync set, the membership and the size
	Primary Name
	Members []Name // in order
	InSync  []Name // in order. Invariant: a quorum of the members at least

	Joining  []Name   `json:",omitempty"` // being resynced to become members; they count for nothing yet
	Size     uint64   `json:",omitempty"` // of the volume, once it has been revised
	Revised  bool     `json:",omitempty"` // there was a Change, so the consensus takes its members from here
	Identity Identity `json:",omitzero"`  // set once

	// Replacing lets an interrupted replacement be told from a mistyped one. It is only advice.
	Replacing []Replacement `json:",omitempty"`
}

// Replacement says that New was added in order to remove Old.
type Replacement struct{ Old, New Name }

// Quorum is how many members must have what is acknowledged: a majority.
func (r *Roster) Quorum() int { return majority(r.Members) }

func majority(members []Name) int { return len(members)/2 + 1 }

// All returns the members and the joining nodes.
func (r *Roster) All() []Name { return slices.Concat(r.Members, r.Joining) }

// Has reports whether a member is in sync.
func (r *Roster) Has(n Name) bool { return slices.Contains(r.InSync, n) }

// Newer reports whether r has come after o.
func (r *Roster) Newer(o *Roster) bool {
	return r.Epoch > o.Epoch || r.Epoch == o.Epoch && r.Version > o.Version
}

// Command is a change of the roster, proposed by somebody who saw Epoch and Version in force. An election names
// the Primary of the epoch that comes next; a change of the in-sync set names the set.
type Command struct {
	Epoch, Version uint64
	Primary        Name
	InSync         []Name

	// A command with one of these has neither Primary nor InSync.
	Identity *Identity `json:",omitempty"`
	Change   *Change   `json:",omitempty"`
}

// Change revises the membership or the size. Only the primary can know that one is safe.
type Change struct {
	Members, Joining, InSync []Name
	Size                     uint64
	Replacing                []Replacement `json:",omitempty"`
}

// Why a command is refused; compare with errors.Is. A Roster of its own shows what is in force.
var (
	ErrOvertaken = errors.New("replica: roster changed concurrently (retry)")
	ErrStranger  = errors.New("replica: no such member")
	ErrTooFew    = errors.New("replica: in-sync set would fall below a quorum (wait for more members)")
)

// Found makes the first roster: everybody is in sync, since everybody is empty.
func Found(members []Name) (Roster, error) {
	all := slices.Clone(members)
	slices.Sort(all)
	if len(all) == 0 || len(slices.Compact(slices.Clone(all))) != len(all) {
		return Roster{}, fmt.Errorf("members %v: must be non-empty and without duplicates", members)
	}
	return Roster{Members: all, InSync: slices.Clone(all)}, nil
}

// Apply returns the roster after a command, or says why it is refused. It changes nothing in r.
func (r *Roster) Apply(c Command) (Roster, error) {
	if c.Identity != nil && r.Identity.ID == 0 { // Version stays
		next := *r
		next.Identity = *c.Identity
		return next, nil
	}
	if c.Identity != nil || c.Epoch != r.Epoch || c.Primary == "" && c.Version != r.Version {
		return *r, fmt.Errorf("%w (epoch %d, version %d)", ErrOvertaken, r.Epoch, r.Version)
	}
	next := *r
	if c.Primary != "" {
		if !slices.Contains(r.Members, c.Primary) {
			return *r, fmt.Errorf("%w: %s", ErrStranger, c.Primary)
		}
		next.Epoch, next.Primary = r.Epoch+1, c.Primary
		return next, nil
	}
	set := sorted(c.InSync)
	if g := c.Change; g != nil {
		set = sorted(g.InSync)
		next.Members, next.Joining, next.Size, next.Revised = sorted(g.Members), sorted(g.Joining), max(r.Size, g.Size), true
		next.Replacing = nil
		for _, x := range g.Replacing {
			if all := next.All(); slices.Contains(all, x.Old) && slices.Contains(all, x.New) {
				next.Replacing = append(next.Replacing, x)
			}
		}
	}
	for _, n := range set {
		if !slices.Contains(next.Members, n) {
			return *r, fmt.Errorf("%w in the in-sync set: %s", ErrStranger, n)
		}
	}
	if len(set) < next.Quorum() {
		return *r, fmt.Errorf("%w: %v of %d members", ErrTooFew, set, len(next.Members))
	}
	next.Version, next.InSync = r.Version+1, set
	return next, nil
}

// sorted returns a sorted copy without duplicates.
func sorted(names []Name) []Name { return slices.Compact(slices.Sorted(slices.Values(names))) }

func with(names []Name, n Name) []Name { return sorted(append(slices.Clone(names), n)) }

func without(names []Name, n Name) []Name {
	return slices.DeleteFunc(slices.Clone(names), func(o Name) bool { return o == n })
}
