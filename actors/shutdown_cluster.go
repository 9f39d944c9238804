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

// This file has what Shutdown does for a cluster, and the node's readiness.

// grainPoll is how often a grain that has called Shutdown checks whether the others have stopped.
const grainPoll = 10 * time.Millisecond

// shutdownWith is shutdown for a node whose cluster is from membership.Join.
func (n *Node) shutdownWith(ctx context.Context, c nodeapi.Cluster, from callSite) error {
	if from.grain || from.await { // a grain may cancel ctx after its early return, and an Await's ends when its grain is handed over
		deadline, limited := ctx.Deadline()
		ctx = context.WithoutCancel(ctx)
		if limited {
			var cancel context.CancelFunc
			ctx, cancel = context.WithDeadline(ctx, deadline)
			defer cancel()
		}
	}
	if n.gate.ready.Load() { // otherwise it has had no grains
		c.Leave(ctx)
	}
	n.phase.Enter(shutdown.Draining)
	err := n.shutdown(ctx, from.node)
	go c.Close() // it waits for Join, and for protoactor's actors
	if running := n.hooks.Census.Running(); running > 0 && n.gate.ready.Load() {
		err = errors.Join(err, fmt.Errorf("grains that have not stopped: %d", running))
	}
	return err
}

// awaitOtherGrains is Shutdown for a grain's handler. The member can say goodbye only after that has returned.
func (n *Node) awaitOtherGrains(ctx context.Context) error {
	for n.hooks.Census.Running() > n.ending.grains.Load() {
		select {
		case <-n.ending.done:
			return n.ending.err
		case <-ctx.Done():
			return n.ending.wait(ctx)
		case <-time.After(grainPoll):
		}
	}
	return nil
}

// warnOfMissingLeave is for a cluster that was assembled by hand. Its Shutdown would have stopped the actor system.
func (n *Node) warnOfMissingLeave() {
	view := n.hooks.Views.Last()
	if view == nil || n.system.IsStopped() || !slices.Contains(slices.Collect(maps.Values(protoactor.Members(view))), n.address) {
		return
	}
	n.log.Warn("a member stops without leaving its cluster, which takes that for a crash; call the cluster's Shutdown first")
}

// adminNode is a node as its admin server sees it.
type adminNode struct{ *Node }

// NotReady implements problems.Readiness.
func (n adminNode) NotReady() string {
	switch status := n.hooks.Status(); {
	case n.hooks.Stop.Begun():
		return "shutting down"
	case !n.gate.ready.Load():
		return "starting"
	case status.Quorum > 0 && !status.HasQuorum:
		return "no quorum"
	}
	return ""
}
