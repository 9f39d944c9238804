package grain

import (
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	"go.uber.org/zap"

	"railyard/internal/base/cause"
	"railyard/rma"
)

// This file has a member's wait for its grains as it leaves.

// leaveLimit is the time for a grain to get idle, and 10 s more for its mailbox and clean-up.
const leaveLimit = awaitLimit + 10*time.Second

// errNoHeir ends a leaver's own calls, for which its grains' Awaits would otherwise wait when the whole cluster stops.
var errNoHeir = cause.New("this member and all with that kind are leaving the cluster", actor.ErrDeadLetter, rma.ErrShutdown)

// The placement actor's messages about a leave.
type (
	// leave hands all grains over for good. After that, stopped is closed, or with last the placement actor stops.
	leave struct {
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
func (l *lookup) Shutdown() { l.depart(nil) }

// HandOver implements nodeapi.Leaver.
func (l *lookup) HandOver(idleLimit <-chan time.Time) {
	l.graceful.Store(true)
	l.depart(idleLimit)
}

func (l *lookup) depart(idleLimit <-chan time.Time) {
	if l.placement == nil {
		return
	}
	root := l.cluster.ActorSystem.Root
	if l.departing.Swap(true) {
		select {
		case <-l.departed:
		case <-idleLimit:
			root.Send(l.placement, haste{})
			<-l.departed
		}
		return
	}
	defer root.Send(l.placement, departure{})
	defer close(l.departed)
	stopped := make(chan struct{})
	root.Send(l.placement, leave{stopped: stopped})
	for brief, late := time.After(briefAwaitLimit), time.After(leaveLimit); ; {
		select {
		case <-stopped:
			return
		case <-l.node.Done():
			return
		case <-brief: // the cluster's Shutdown begins before it shows whether it is graceful
			if !l.graceful.Load() {
				root.Send(l.placement, haste{})
			}
		case <-idleLimit:
			root.Send(l.placement, haste{})
		case <-late:
			l.hooks.Log.Warn("grains are still running as this member leaves, and may start elsewhere", zap.Duration("waited", leaveLimit))
			return
		}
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
