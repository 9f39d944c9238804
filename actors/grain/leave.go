package grain

import (
	"context"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	"go.uber.org/zap"

	"railyard/actors"
	"railyard/internal/base/cause"
	"railyard/rma"
)

// This file has a member's wait for its grains as it leaves.

// leaveLimit is the most time for a grain to get idle, and 10 s more for its last handler and clean-up.
const leaveLimit = awaitLimit + 10*time.Second

// budget is the time that a leave has, from its beginning.
type budget struct {
	// The grains have idle to get idle, and stop to stop. The members then have tell to take a fence around those that have not.
	idle, stop, tell time.Duration
	// grace is how long such a fence outlasts the node's sessions. It is 0 for a leave without fences.
	grace time.Duration
}

var fullBudget = budget{idle: awaitLimit, stop: leaveLimit, tell: fenceEvery}

// errNoHeir ends a leaver's own calls, for which its grains' Awaits would otherwise wait when the whole cluster stops.
var errNoHeir = cause.New("this member and all with that kind are leaving the cluster", actor.ErrDeadLetter, rma.ErrShutdown)

// The placement actor's messages about a leave.
type (
	// leave hands all grains over for good. After that, stopped is closed, or with last the placement actor stops.
	leave struct {
		idleBy  time.Time
		stopped chan struct{}
		last    bool
	}
	// haste ends the wait for Awaits.
	haste struct{}
	// departure ends a leaver's polls, which its node's Shutdown would wait for.
	departure struct{}
)

// grainsFirst is a provider that leaves after the grains have stopped. protoactor's order would let their successors start before.
type grainsFirst struct {
	cluster.ClusterProvider
	lookup *lookup
}

// Shutdown implements cluster.ClusterProvider.
func (p grainsFirst) Shutdown(graceful bool) error {
	p.lookup.graceful.Store(graceful)
	p.lookup.Shutdown()
	return p.ClusterProvider.Shutdown(graceful)
}

// Shutdown implements cluster.IdentityLookup. It returns when this member has handed over its grains.
func (l *lookup) Shutdown() { l.depart(fullBudget) }

// HandOver implements nodeapi.Lookup.
func (l *lookup) HandOver(ctx context.Context, grace time.Duration) (goodbye bool) {
	// After its sessions have ended, the node cannot renew a fence, but still waits for a stuck grain's mailbox.
	b, last := fullBudget, actors.DefaultShutdownWait
	if deadline, limited := ctx.Deadline(); limited {
		left := time.Until(deadline)
		b = budget{idle: min(b.idle, left/2), stop: min(b.stop, left/5*4), tell: min(b.tell, left/20)}
		last = min(last, max(left-b.stop, 0))
	}
	b.grace = last + grace
	l.graceful.Store(true)
	return l.depart(b)
}

// depart returns when the member may say goodbye, or has to go without. Of several calls, that with the least time decides.
func (l *lookup) depart(b budget) (goodbye bool) {
	if l.placement == nil || l.hasDeparted() {
		return true
	}
	root, stopped := l.cluster.ActorSystem.Root, make(chan struct{})
	defer l.departing.Do(func() {
		close(l.departed)
		root.Send(l.placement, departure{})
	})
	root.Send(l.placement, leave{idleBy: time.Now().Add(b.idle), stopped: stopped})
	for brief, stop := time.After(briefAwaitLimit), time.After(b.stop); ; {
		select {
		case <-stopped:
			return true
		case <-l.departed:
			return true
		case <-l.node.Done():
			return true
		case <-brief: // the cluster's Shutdown begins before it shows whether it is graceful
			if !l.graceful.Load() {
				root.Send(l.placement, haste{})
			}
		case <-stop:
			// Without a fence, a goodbye would start those grains elsewhere at once. Silence gives them the time of a crashed member's.
			goodbye = b.grace == 0 || l.fenceOff(b, stopped)
			if goodbye || b.stop == leaveLimit {
				l.hooks.Log.Warn("grains are still running as this member leaves, and may start elsewhere", zap.Duration("waited", b.stop))
				return goodbye
			}
		}
	}
}

func (l *lookup) hasDeparted() bool {
	select {
	case <-l.departed:
		return true
	default:
		return false
	}
}

func (p *placement) beginLeave(l leave) {
	p.leaves = append(p.leaves, l)
	first := !p.leaving
	p.leaving = true
	if first || l.idleBy.Before(p.idleBy) {
		p.idleBy = l.idleBy
		p.hurry(time.Until(l.idleBy))
	}
	if first || l.last {
		p.adopt(p.claims.current.view, p.claims.current.isLeaver)
	}
}

// finishLeaves follows the stop of the last grain.
func (p *placement) finishLeaves(c actor.Context) {
	for _, l := range p.leaves {
		if l.last {
			c.Stop(c.Self())
			c.Poison(p.events)
		} else {
			close(l.stopped)
		}
	}
	p.leaves = nil
}
