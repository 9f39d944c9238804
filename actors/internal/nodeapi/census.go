package nodeapi

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"railyard/snapshot"
)

// Census keeps the lists of members and grains for the node's snapshots. It is safe for concurrent use.
type Census struct {
	mu                    sync.Mutex
	members               map[string]*member // by ID
	kinds                 []*Kind
	outside               snapshot.Member
	failed                []snapshot.Member
	voters, missingVoters []string
	// lastSilence is the latest time at which a member was found silent or stranded.
	lastSilence time.Time
}

// member has the times at which a member's states have begun. All but up are zero if it is not in that state.
type member struct {
	address                       string
	up, leaving, silent, stranded time.Time
}

// Roll is what package membership knows beyond its view.
type Roll struct {
	// Silent has the times at which the silent members were last seen, and Stranded those that answer but have no quorum. Keys are IDs.
	Silent   map[string]time.Time
	Stranded map[string]bool
	// Outside is this member while it has no quorum, and so is missing from its own view. Its Since is ignored.
	Outside snapshot.Member
	Failed  []snapshot.Member
	// Voters and MissingVoters are those of snapshot.Node.
	Voters, MissingVoters []string
}

// Kind counts this member's grains of one kind.
type Kind struct {
	name                      string
	Running                   atomic.Int64
	Activations, FailedStarts atomic.Uint64
}

// SetMembers takes the addresses of a view's members, by ID.
func (c *Census) SetMembers(addresses map[string]string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	members := make(map[string]*member, len(addresses))
	for id, address := range addresses {
		members[id] = cmp.Or(c.members[id], &member{address: address, up: time.Now()})
	}
	c.members = members
}

// SetLeaving records that the member with that ID is handing over its grains.
func (c *Census) SetLeaving(id string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if m := c.members[id]; m != nil && m.leaving.IsZero() {
		m.leaving = time.Now()
	}
}

// SetRoll replaces the last roll.
func (c *Census) SetRoll(r Roll) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	if len(r.Silent)+len(r.Stranded) > 0 {
		c.lastSilence = now
	}
	for id, m := range c.members {
		if !m.silent.IsZero() || !m.stranded.IsZero() {
			m.up = now
		}
		m.silent = r.Silent[id]
		if !r.Stranded[id] {
			m.stranded = time.Time{}
		} else if m.stranded.IsZero() {
			m.stranded = now
		}
	}
	if r.Outside.ID != c.outside.ID {
		c.outside = r.Outside
		c.outside.Since = now
	}
	c.failed = r.Failed
	c.voters, c.missingVoters = r.Voters, r.MissingVoters
}

// Voters returns the addresses of the voters, and of those that do not answer.
func (c *Census) Voters() (all, missing []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return append(all, c.voters...), append(missing, c.missingVoters...)
}

// Failed returns the members that have failed and not been replaced.
func (c *Census) Failed() []snapshot.Member {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.failed)
}

// SilenceSince reports whether a member has been silent at any moment since t, even if it has been removed by now.
func (c *Census) SilenceSince(t time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.lastSilence.After(t)
}

// Members returns the members in the order of their addresses.
func (c *Census) Members() (list []snapshot.Member) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for id, m := range c.members {
		entry := snapshot.Member{Address: m.address, ID: id, State: snapshot.MemberUp, Since: m.up}
		switch {
		case !m.silent.IsZero():
			entry.State = snapshot.MemberSilent
			entry.Since = m.silent
		case !m.stranded.IsZero():
			entry.State = snapshot.MemberNoQuorum
			entry.Since = m.stranded
		case !m.leaving.IsZero():
			entry.State = snapshot.MemberLeaving
			entry.Since = m.leaving
		}
		list = append(list, entry)
	}
	if c.outside.ID != "" {
		list = append(list, c.outside)
	}
	slices.SortFunc(list, func(a, b snapshot.Member) int {
		return cmp.Or(cmp.Compare(a.Address, b.Address), cmp.Compare(a.ID, b.ID))
	})
	return list
}

// AddKind returns new counters for a kind.
func (c *Census) AddKind(name string) *Kind {
	c.mu.Lock()
	defer c.mu.Unlock()
	k := &Kind{name: name}
	c.kinds = append(c.kinds, k)
	return k
}

// DropKinds undoes each AddKind.
func (c *Census) DropKinds() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.kinds = nil
}

// Grains returns the counters in the order of the kinds' names.
func (c *Census) Grains() (list []snapshot.GrainKind) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, k := range c.kinds {
		list = append(list, snapshot.GrainKind{
			Kind: k.name, Running: int(k.Running.Load()), Activations: k.Activations.Load(), FailedStarts: k.FailedStarts.Load(),
		})
	}
	slices.SortFunc(list, func(a, b snapshot.GrainKind) int { return cmp.Compare(a.Kind, b.Kind) })
	return list
}

// Running returns the number of this member's grains.
func (c *Census) Running() (sum int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, k := range c.kinds {
		sum += k.Running.Load()
	}
	return sum
}
