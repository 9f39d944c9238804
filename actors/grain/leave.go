package grain

import (
	"context"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	"go.uber.org/zap"

	"railyard/internal/base/cause"
	"railyard/internal/base/peerclock"
	"railyard/internal/base/span"
	"railyard/rma"
)

// This file has a member's wait for its grains as it leaves.

const (
	// handlerLimit is how long a leave without a deadline waits for a grain's handler and its clean-up.
	handlerLimit = 10 * time.Second
	// leaveLimit is how long it waits for grains that have no backlog.
	leaveLimit = awaitLimit + handlerLimit
)

// cutShare is the part of a leave's time after which backlogs are cut off. The rest is for the grains' clean-up.
var cutShare = fraction{7, 8}

// budget is the time that a leave has, from its beginning.
type budget struct {
	// The grains have idle to get idle, and stop to stop. The members then have tell to take a fence around those that have not.
	idle, stop, tell time.Duration
	// fence returns how long a fence that is renewed now must last. It is nil for a leave without fences.
	fence func() time.Duration
}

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
	// haste ends the wait for Awaits and backlogs.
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
func (l *lookup) Shutdown() { l.depart(budget{idle: awaitLimit, stop: leaveLimit}) }

// HandOver implements nodeapi.Lookup.
func (l *lookup) HandOver(ctx context.Context, grace time.Duration) (goodbye bool) {
	// After its sessions have ended, the node cannot renew a fence, but may wait for mailboxes for as long as Shutdown allows.
	b := budget{idle: awaitLimit, stop: span.Longest, tell: fenceEvery}
	b.fence = func() time.Duration { return span.Clamp(l.hooks.OutageLimit) + grace }
	if deadline, limited := ctx.Deadline(); limited {
		left := time.Until(deadline)
		b = budget{idle: min(b.idle, left/2), stop: left / 5 * 4, tell: min(b.tell, left/20)}
		b.fence = func() time.Duration { return span.Clamp(max(time.Until(deadline), 0)) + grace }
	}
	l.graceful.Store(true)
	return l.depart(b)
}

// depart returns when the member may say goodbye, or has to go without. Of several calls, that with the least time decides.
func (l *lookup) depart(b budget) (goodbye bool) {
	if l.view.Load() == nil || l.hasDeparted() {
		return true
	}
	ctx, cancel := context.WithTimeout(l.life, b.stop)
	defer cancel()
	if l.placement == nil {
		l.topics.Finish(ctx)
		return true
	}
	root, stopped := l.cluster.ActorSystem.Root, make(chan struct{})
	defer l.departing.Do(func() {
		close(l.departed)
		root.Send(l.placement, departure{})
	})
	defer l.topics.Finish(ctx) // after the grains, which may still publish
	time.AfterFunc(briefAwaitLimit, func() {
		if !l.graceful.Load() {
			cancel()
		}
	})
	root.Send(l.placement, leave{idleBy: time.Now().Add(b.idle), stopped: stopped})
	began := time.Now()
	brief, cut, stop := time.After(briefAwaitLimit), time.After(cutShare.of(b.stop)), time.After(b.stop)
	var stall <-chan time.Time
	if b.stop == span.Longest { // without a deadline, only silence shows that a grain is stuck
		stall = time.After(leaveLimit)
	}
	for {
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
		case <-cut:
			root.Send(l.placement, haste{})
		case <-stop:
			if l.giveUp(b, stopped, began) {
				return true
			}
		case <-stall:
			if left := handlerLimit - time.Duration(int64(peerclock.Now())-l.callers.progress.Load()); left > 0 {
				stall = time.After(left)
				continue
			}
			root.Send(l.placement, haste{})
			return l.giveUp(b, stopped, began)
		}
	}
}

// giveUp ends the wait for grains that are stuck, and reports whether the member may say goodbye. Without a fence, that would start those
// grains elsewhere at once. Silence gives them the time of a crashed member's.
func (l *lookup) giveUp(b budget, stopped <-chan struct{}, began time.Time) (goodbye bool) {
	l.hooks.Log.Warn("grains are still running as this member leaves, and may start elsewhere",
		zap.Duration("waited", time.Since(began).Round(time.Millisecond)))
	return b.fence == nil || l.fenceOff(b, stopped)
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
		p.hurry(l.idleBy)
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
