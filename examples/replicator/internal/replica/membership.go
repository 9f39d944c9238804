package replica

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

// MaxMembers limits the members of a volume that Reconfigure can reach, joining ones included.
const MaxMembers = 9

// ErrBusy means that a request cannot begin yet, but may if it is repeated.
var ErrBusy = errors.New("the primary is busy with another change")

// transition is a Change that the primary wants. Until the roster has moved on, with or without it, writes and leases need a quorum
// of both the old and the new members. It is proposed only when both have the records that came before.
type transition struct {
	Change
	version  uint64 // of the roster that it builds on
	upTo     uint64 // the last record before it
	deadline time.Duration
	proposed bool
}

// Refusal returns why a Handover, Reconfigure or Verify would be ignored now, or nil. ErrNotPrimary and ErrBusy pass with time.
func (m *Member) Refusal(in Input) error {
	p := m.out
	if p == nil || p.phase != open {
		return ErrNotPrimary
	}
	var err error
	switch in := in.(type) {
	case Handover:
		_, err = p.heir(in.To)
	case Reconfigure:
		if _, err = p.plan(in); err == nil {
			err = p.growthRefusal(in)
		}
	case Verify:
		if p.verifying() && !in.Stop {
			err = ErrBusy
		}
	}
	return err
}

// unchanged returns the Change that keeps everything as it is.
func (p *primary) unchanged() Change {
	r := &p.m.roster
	c := Change{Members: r.Members, Joining: r.Joining, InSync: r.InSync, Size: p.m.set.Size, Replacing: r.Replacing}
	for _, x := range p.peers {
		if x.dropped {
			c.InSync = without(c.InSync, x.name)
		}
	}
	return c
}

// plan turns a request into a Change.
func (p *primary) plan(q Reconfigure) (Change, error) {
	m, c := p.m, p.unchanged()
	switch {
	case p.phase != open || p.transition != nil || m.state.Identity.ID == 0:
		return c, ErrBusy
	case q.Size != 0 && q.Size < c.Size:
		return c, fmt.Errorf("the volume has %d bytes and cannot shrink to %d", c.Size, q.Size)
	case q.Size%m.set.Extent != 0:
		return c, fmt.Errorf("%d bytes is not a multiple of %d", q.Size, m.set.Extent)
	case q.Remove == m.set.Self:
		return c, fmt.Errorf("%s is the primary: hand over first", q.Remove)
	}
	c.Size = max(c.Size, q.Size)
	if all := m.roster.All(); q.Add != "" && !slices.Contains(all, q.Add) {
		if len(all) >= MaxMembers {
			return c, fmt.Errorf("a volume has at most %d members", MaxMembers)
		}
		c.Joining = with(c.Joining, q.Add)
		if q.Replaces != "" {
			c.Replacing = append(slices.Clone(c.Replacing), Replacement{q.Replaces, q.Add})
		}
	}
	c.Members, c.Joining, c.InSync = without(c.Members, q.Remove), without(c.Joining, q.Remove), without(c.InSync, q.Remove)
	if memory, _ := p.quorumOf(c.InSync, majority(c.Members), nil); memory == 0 {
		if p.m.reachable(c.Members) >= majority(c.Members) {
			return c, ErrBusy // they are catching up
		}
		return c, fmt.Errorf("no majority of %s is running and in sync: bring the others back first", joinNames(c.Members))
	}
	return c, nil
}

// reachable counts this member and the admitted ones with working disks in a set.
func (m *Member) reachable(set []Name) (n int) {
	for _, name := range set {
		if c := m.contact(name); name == m.set.Self || slices.Contains(m.up, name) && c.hello.DiskFault == "" {
			n++
		}
	}
	return n
}

func (p *primary) reconfigure(q Reconfigure) {
	switch c, err := p.plan(q); {
	case err != nil || p.growthRefusal(q) != nil:
		return
	case q.Size > p.m.set.Size:
		p.beginGrowth(q)
	default:
		p.beginTransition(c)
	}
	p.settle()
}

func (p *primary) beginTransition(c Change) {
	m := p.m
	p.transition = &transition{Change: c, version: m.roster.Version, upTo: m.last.Sequence, deadline: m.now + 2*m.set.Stall}
}

// promote makes a member of a joining peer that has caught up.
func (p *primary) promote() {
	for _, x := range p.peers {
		if p.phase == open && p.transition == nil && slices.Contains(p.m.roster.Joining, x.name) && x.caughtUp() {
			c := p.unchanged()
			c.Members, c.InSync, c.Joining = with(c.Members, x.name), with(c.InSync, x.name), without(c.Joining, x.name)
			p.beginTransition(c)
		}
	}
}

// proposeTransition proposes the pending transition when that is safe. One that is overdue is given up; if it was proposed, it can
// only be overtaken by another change of the roster.
func (p *primary) proposeTransition() {
	m, t := p.m, p.transition
	if !t.proposed && p.replicating(t.upTo) {
		t.deadline = m.now + 2*m.set.Stall
	}
	if m.now > t.deadline {
		if !t.proposed {
			p.transition = nil
			p.advance()
		}
		p.proposeInSync(true)
		return
	}
	if _, disk := p.quorum(nil); disk >= t.upTo {
		t.proposed, p.proposed = true, m.now+m.set.Retry
		m.emit(Propose{Command{Epoch: p.epoch, Version: t.version, Change: &t.Change}})
	}
}

// followRoster keeps one peer for each other member and joining node.
func (p *primary) followRoster() {
	if t := p.transition; t != nil && t.version != p.m.roster.Version {
		p.transition = nil
	}
	names := without(p.m.roster.All(), p.m.set.Self)
	var peers []*peer
	for _, x := range p.peers {
		if !slices.Contains(names, x.name) {
			x.abandon()
			continue
		}
		peers, names = append(peers, x), without(names, x.name)
	}
	for _, n := range names {
		peers = append(peers, newPeer(p, n))
	}
	p.peers = peers
	for _, x := range peers {
		x.goOn()
	}
}
