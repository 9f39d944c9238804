package actors

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"railyard/actors/internal/nodeapi"
	"railyard/internal/base/shutdown"
	"railyard/internal/protoactor"
)

// This file has what Shutdown does for a cluster.

// grainPoll is how often a grain that has called Shutdown checks whether the others have stopped.
const grainPoll = 10 * time.Millisecond

// clusterContext returns the context for a member's shutdown. A grain may cancel ctx after its early return, and an Await's ends when its
// grain is handed over, so only the deadline of those counts.
func clusterContext(ctx context.Context, from callSite) (context.Context, context.CancelFunc) {
	if !from.grain && !from.await {
		return ctx, func() {}
	}
	if deadline, limited := ctx.Deadline(); limited {
		return context.WithDeadline(context.WithoutCancel(ctx), deadline)
	}
	return context.WithoutCancel(ctx), func() {}
}

// runWithCluster is run for a node whose cluster is from membership.Join.
func (s *stopper) runWithCluster(ctx context.Context, c nodeapi.Cluster, inNode bool) error {
	n := s.node
	if n.gate.ready.Load() { // otherwise it has had no grains
		c.Leave(ctx)
	}
	n.phase.Enter(shutdown.Draining)
	err := s.run(ctx, inNode)
	go c.Close() // it waits for Join, and for protoactor's actors
	if running := n.hooks.Census.Running(); running > 0 && n.gate.ready.Load() {
		err = errors.Join(err, fmt.Errorf("grains that have not stopped: %d", running))
	}
	return err
}

// awaitOtherGrains is Shutdown for a grain's handler. The member can say goodbye only after that has returned.
func (s *stopper) awaitOtherGrains(ctx context.Context) error {
	for s.node.hooks.Census.Running() > s.grains.Load() {
		select {
		case <-s.done:
			return s.err
		case <-ctx.Done():
			return s.wait(ctx)
		case <-time.After(grainPoll):
		}
	}
	return nil
}

// warnOfMissingLeave is for a cluster that was assembled by hand. Its Shutdown would have stopped the actor system.
func (s *stopper) warnOfMissingLeave() {
	n := s.node
	view := n.hooks.Views.Last()
	if view == nil || n.system.IsStopped() || !slices.Contains(slices.Collect(maps.Values(protoactor.Members(view))), n.address) {
		return
	}
	n.log.Warn("a member stops without leaving its cluster, which takes that for a crash; call the cluster's Shutdown first")
}
