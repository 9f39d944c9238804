package grain

import (
	"context"
	"strings"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"

	"railyard/internal/protoactor"
)

// This file makes up for two faults of the cluster's PidCache: it confuses grains whose kinds have dots, and never shrinks in a client.

// notDot stands for a dot in the name of a kind. It is in no such name, because it is not UTF-8.
const notDot = "\xff"

// cachedKind returns the name under which the cache has a kind. The cache joins identity and kind with a dot, and so would have one key
// for ("a.b", "c") and ("a", "b.c").
func cachedKind(kind string) string { return strings.ReplaceAll(kind, ".", notDot) }

func plainKind(kind string) string { return strings.ReplaceAll(kind, notDot, ".") }

// kindInCache is cachedKind for a cluster with any lookup. The others remove a PID under the plain name.
func kindInCache(c *cluster.Cluster, kind string) string {
	if _, ok := c.Config.IdentityLookup.(*lookup); ok {
		return cachedKind(kind)
	}
	return kind
}

// mayBe reports whether a cached PID can be that of the identity. It keeps grains apart where the cache has plain names, as with disthash.
func mayBe(pid *actor.PID, identity string) bool {
	name, placed := strings.CutPrefix(pid.GetId(), placementID+"/")
	serial, named := strings.CutPrefix(name, identity)
	return !placed || named && strings.HasPrefix(serial, "$")
}

// useCachedKinds has the cluster's Request and RequestFuture use cachedKind, unless the application has its own cluster.Context.
func useCachedKinds(c *cluster.Cluster) error {
	field, err := protoactor.ClusterField[cluster.Context](c, "context")
	if err != nil {
		return err
	}
	if standard, ok := (*field).(*cluster.DefaultContext); ok {
		*field = newRequests(standard, standard.RequestFuture)
	}
	return nil
}

// requestFunc is a method of cluster.Context. The type of a future depends on the version of protoactor.
type requestFunc[Result any] func(identity, kind string, message any, options ...cluster.GrainCallOption) (Result, error)

// requests is a cluster.Context that passes on cachedKind, which the lookup's Get reverts.
type requests[Future any] struct {
	standard *cluster.DefaultContext
	future   requestFunc[Future]
}

func newRequests[Future any](standard *cluster.DefaultContext, future requestFunc[Future]) requests[Future] {
	return requests[Future]{standard, future}
}

// Request implements cluster.Context.
func (r requests[Future]) Request(identity, kind string, message any, options ...cluster.GrainCallOption) (any, error) {
	return r.standard.Request(identity, cachedKind(kind), message, options...)
}

// RequestFuture implements cluster.Context.
func (r requests[Future]) RequestFuture(identity, kind string, message any, options ...cluster.GrainCallOption) (Future, error) {
	return r.future(identity, cachedKind(kind), message, options...)
}

// clientMemory is the least time for which a client keeps a PID, and half the longest. Only members are told when a grain stops.
const clientMemory = 30 * time.Second

// expiry has the grains that a client has looked up lately. It is safe for concurrent use.
type expiry struct {
	mu     sync.Mutex
	recent map[grainKey]bool
}

func (e *expiry) add(id *cluster.ClusterIdentity) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.recent == nil {
		e.recent = make(map[grainKey]bool)
	}
	e.recent[keyOf(id)] = true
}

func (e *expiry) take() map[grainKey]bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	recent := e.recent
	e.recent = nil
	return recent
}

// run drops the PIDs of the period before the last, until ctx ends. Those of the last may not be in the cache yet.
func (e *expiry) run(ctx context.Context, cache *cluster.PidCacheValue) {
	for {
		due := e.take()
		select {
		case <-ctx.Done():
			return
		case <-time.After(clientMemory):
		}
		for key := range due {
			cache.Remove(key.identity, cachedKind(key.kind))
		}
	}
}
