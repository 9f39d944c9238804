package replica

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

// handover is a planned change of primary. Writes pause once the heir is close, and it is proposed when it has them all. If the
// consensus does not decide in time, this primary goes on.
type handover struct {
	heir     *peer  // nil: none is in progress
	upTo     uint64 // the last record when it began, or when writes paused
	paused   bool
	deadline time.Duration
	next     time.Duration // no proposal, and no new attempt, before
}

var errNoHeir = errors.New("no other member is running and in sync")

// heir returns the named member if it can take over, or for "" the one that is least behind.
func (p *primary) heir(name Name) (*peer, error) {
	var best *peer
	for _, x := range p.peers {
		if x.counts() && (name == "" || name == x.name) && (best == nil || x.betterHeir(best)) {
			best = x
		}
	}
	switch {
	case p.phase != open || p.handover.heir != nil || p.m.now < p.handover.next:
		return nil, ErrBusy
	case best != nil:
		return best, nil
	case name == "":
		return nil, errNoHeir
	case !slices.Contains(p.m.roster.Members, name):
		return nil, fmt.Errorf("%s is not among the members %s", name, joinNames(p.m.roster.Members))
	}
	return nil, fmt.Errorf("%s is not running and in sync", name)
}

// betterHeir prefers a member that responds, then the one that is further.
func (x *peer) betterHeir(o *peer) bool {
	m := x.p.m
	if (x.grant - o.grant).Abs() > m.set.Retry {
		return x.grant > o.grant
	}
	return x.durable > o.durable
}

func (p *primary) beginHandover(to Name) {
	if x, err := p.heir(to); err == nil {
		p.handover = handover{heir: x, upTo: p.m.last.Sequence, deadline: p.m.now + 2*p.m.set.Stall}
		p.handOver()
	}
}

// handOver takes the next step of a handover in progress.
func (p *primary) handOver() {
	m, h := p.m, &p.handover
	if h.heir == nil {
		return
	}
	if p.replicating(h.upTo) {
		h.deadline = m.now + 2*m.set.Stall
	}
	if m.now > h.deadline || !h.heir.counts() {
		*h = handover{next: m.now + 2*m.set.Stall}
		return
	}
	if !h.paused && h.heir.durable >= h.upTo {
		h.paused, h.upTo = true, m.last.Sequence
	}
	if min(h.heir.durable, p.hard) >= m.last.Sequence && m.now >= h.next {
		h.next = m.now + m.set.Retry
		m.emit(Propose{Command{Epoch: p.epoch, Primary: h.heir.name}})
	}
}

// released ends the lease of a primary that has stepped down, so that the next one need not wait for it.
func (m *Member) released(r Release) {
	if r.Epoch == m.state.Promised && m.state.vouches() {
		m.leased = m.now
		m.stand()
		m.askAgain()
	}
}

// askAgain reconsiders the Ask that had to wait.
func (m *Member) askAgain() {
	d := m.deferred
	m.deferred = Stream{}
	if slices.Contains(m.up, d.Peer) {
		m.askedBy(d.Peer, Ask{d.Epoch})
	}
}
