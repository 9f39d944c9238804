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

// leaveLimit is the time for a grain's mailbox and clean-up. A wait for its Awaits is added, or a long poll would use up the time in
// which the grain saves its state.
const leaveLimit = 10 * time.Second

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
	// overdue asks whether a grain that still runs has had to wait for its Awaits. extend has room for the answer.
	overdue struct{ extend chan bool }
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
func (l *lookup) Shutdown() {
	if l.placement == nil {
		return
	}
	if l.departing.Swap(true) {
		<-l.departed
		return
	}
	root := l.cluster.ActorSystem.Root
	defer root.Send(l.placement, departure{})
	defer close(l.departed)
	stopped, extend := make(chan struct{}), make(chan bool, 1)
	root.Send(l.placement, leave{stopped: stopped})
	began := time.Now()
	for brief, late, extended := time.After(briefAwaitLimit), time.After(leaveLimit), false; ; {
		select {
		case <-stopped:
			return
		case <-l.node.Done():
			return
		case <-brief: // the cluster's Shutdown begins before it shows whether it is graceful
			if !l.graceful.Load() {
				root.Send(l.placement, haste{})
			}
		case <-late:
			root.Send(l.placement, overdue{extend})
		case delayed := <-extend:
			if extended || !delayed {
				l.hooks.Log.Warn("grains are still running as this member leaves, and may start elsewhere",
					zap.Duration("waited", time.Since(began).Round(time.Second)))
				return
			}
			extended = true
			late = time.After(awaitLimit)
		}
	}
}

// awaitsHaveDelayed reports whether a grain that is stopping has had to wait for its Awaits.
func (p *placement) awaitsHaveDelayed() bool {
	for a := range p.stopping {
		if a.move.HasWaited() {
			return true
		}
	}
	return false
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
