package member

import (
	"context"
	"slices"
	"sync"

	"railyard/examples/replicator/internal/replica"
)

// proposal is a command that a member wants to have agreed on.
type proposal struct {
	from    replica.Name
	command replica.Command
}

// replaces reports whether an older proposal is obsolete, because the same member has made a newer one on the same subject.
func (p proposal) replaces(o proposal) bool {
	return p.from == o.from && (p.command.Primary == "") == (o.command.Primary == "")
}

// proposals submits commands to Raft one at a time, from its own goroutine, because that blocks.
//
// Invariant: two wait for each member at most: one about the primary, one about the in-sync set.
type proposals struct {
	agree func(replica.Command)
	some  chan struct{} // there are some; room for one notice

	mu      sync.Mutex
	waiting []proposal // Owner: mu
}

func newProposals(agree func(replica.Command)) *proposals {
	return &proposals{agree: agree, some: make(chan struct{}, 1)}
}

// add puts a proposal in line, in the place of one that it replaces.
func (p *proposals) add(next proposal) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if at := slices.IndexFunc(p.waiting, next.replaces); at >= 0 {
		p.waiting[at] = next
		return
	}
	p.waiting = append(p.waiting, next)
	notify(p.some)
}

func (p *proposals) first() (proposal, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.waiting) == 0 {
		return proposal{}, false
	}
	first := p.waiting[0]
	p.waiting = p.waiting[1:]
	return first, true
}

// run works until ctx ends.
func (p *proposals) run(ctx context.Context) {
	for ctx.Err() == nil {
		if next, ok := p.first(); ok {
			p.agree(next.command)
			continue
		}
		select {
		case <-p.some:
		case <-ctx.Done():
		}
	}
}
