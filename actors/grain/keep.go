package grain

import (
	"context"
	"time"

	"github.com/asynkron/protoactor-go/cluster"
	"go.uber.org/zap"

	"railyard/actors"
	"railyard/actors/internal/nodeapi"
	"railyard/internal/base/escape"
)

const (
	keepEvery = time.Second
	// keepPatience is longer than the removal of a crashed member takes by default.
	keepPatience = 15 * time.Second
)

// Keep starts a grain, and starts it again after each stop, move or crash. It returns when ctx ends or the cluster or the node shuts
// down, and leaves the grain running. So call it in a goroutine, on every member:
//
//	go grain.Keep(ctx, node, c, "nightly", "scheduler")
//
// Any number of members and clients may keep the same grain. Each asks the grain's owner once a second, and sends the grain nothing.
//
// [Lookup] places the grain like any other, so there are gaps: after it has stopped or moved it is away for up to a second, and after a
// crash until its member has been removed. So begin its timers in cluster.ClusterInit, and let it find out from its store what is due. If
// the grain cannot start for 15 s, as with an unknown kind, Keep logs one warning with the reason, and goes on trying.
func Keep(ctx context.Context, n *actors.Node, c *cluster.Cluster, identity, kind string) {
	seen, warned := time.Now(), false
	for ctx.Err() == nil && !c.ActorSystem.IsStopped() {
		changed := viewEnd(c)
		switch _, err := search(ctx, c, identity, kind); {
		case err == nil:
			seen = time.Now()
			warned = false
		case !warned && ctx.Err() == nil && (time.Since(seen) >= keepPatience || checkIdentity(identity) != nil):
			warned = true
			nodeapi.Of(n.ActorSystem()).Log.Warn("a kept grain cannot start",
				zap.String("grain", escape.Cut(kind)+"/"+escape.Cut(identity)), zap.Error(err))
		}
		select {
		case <-ctx.Done():
		case <-changed:
		case <-time.After(keepEvery):
		case <-n.Done():
			return
		}
	}
}

// viewEnd returns a channel that is closed at the next change of the members, or nil if the cluster's lookup does not tell.
func viewEnd(c *cluster.Cluster) <-chan struct{} {
	if l, ok := c.Config.IdentityLookup.(*lookup); ok {
		if v := l.view.Load(); v != nil {
			return v.ctx.Done()
		}
	}
	return nil
}
