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

// caches has a PidCache for each number of dots in a kind. A cache joins identity and kind with a dot, so a single one would have one key
// for ("a.b", "c") and ("a", "b.c"). It is safe for concurrent use.
type caches struct {
	plain    *cluster.Cluster // for kinds without a dot
	template cluster.Cluster
	dotted   sync.Map // *cachedCluster by number of dots
}

// cachedCluster is a copy of the cluster with a PidCache of its own.
type cachedCluster struct {
	cluster.Cluster
	context func() cluster.Context
}

// copyFor returns nil for a kind without a dot.
func (s *caches) copyFor(kind string) *cachedCluster {
	dots := strings.Count(kind, ".")
	if dots == 0 {
		return nil
	}
	found, ok := s.dotted.Load(dots)
	if !ok {
		c := &cachedCluster{Cluster: s.template}
		c.PidCache = cluster.NewPidCache()
		c.context = sync.OnceValue(func() cluster.Context { return c.Config.ClusterContextProducer(&c.Cluster) })
		found, _ = s.dotted.LoadOrStore(dots, c)
	}
	return found.(*cachedCluster)
}

func (s *caches) of(kind string) *cluster.PidCacheValue {
	if c := s.copyFor(kind); c != nil {
		return c.PidCache
	}
	return s.plain.PidCache
}

func (s *caches) removeMember(m *cluster.Member) {
	s.plain.PidCache.RemoveByMember(m)
	for _, c := range s.dotted.Range {
		c.(*cachedCluster).PidCache.RemoveByMember(m)
	}
}

// cacheOf returns the cache for a kind in a cluster with any lookup. The others know only the cluster's own.
func cacheOf(c *cluster.Cluster, kind string) *cluster.PidCacheValue {
	if l, ok := c.Config.IdentityLookup.(*lookup); ok && l.view.Load() != nil {
		return l.caches.of(kind)
	}
	return c.PidCache
}

// mayBe reports whether a cached PID can be that of the identity. It keeps grains apart where all kinds share a cache, as with disthash.
func mayBe(pid *actor.PID, identity string) bool {
	name, placed := strings.CutPrefix(pid.GetId(), placementID+"/")
	serial, named := strings.CutPrefix(name, identity)
	return !placed || named && strings.HasPrefix(serial, "$")
}

// install has the cluster's Request and RequestFuture use the caches, unless the application has its own cluster.Context.
func (s *caches) install(c *cluster.Cluster) error {
	s.plain = c
	s.template = *c
	field, err := protoactor.ClusterContext[cluster.Context](c)
	if err != nil {
		return err
	}
	if standard, ok := (*field).(*cluster.DefaultContext); ok {
		*field = newRequests(s, standard, cluster.Context.RequestFuture)
	}
	return nil
}

// requestFunc is a method of cluster.Context. The type of a future depends on the version of protoactor.
type requestFunc[Result any] func(c cluster.Context, identity, kind string, message any, options ...cluster.GrainCallOption) (Result, error)

// requests is a cluster.Context that passes each request to the standard one for its kind's cache.
type requests[Future any] struct {
	caches   *caches
	standard cluster.Context
	future   requestFunc[Future]
}

func newRequests[Future any](s *caches, standard cluster.Context, future requestFunc[Future]) requests[Future] {
	return requests[Future]{s, standard, future}
}

func (r requests[Future]) contextFor(kind string) cluster.Context {
	if c := r.caches.copyFor(kind); c != nil {
		return c.context()
	}
	return r.standard
}

// Request implements cluster.Context.
func (r requests[Future]) Request(identity, kind string, message any, options ...cluster.GrainCallOption) (any, error) {
	return r.contextFor(kind).Request(identity, kind, message, options...)
}

// RequestFuture implements cluster.Context.
func (r requests[Future]) RequestFuture(identity, kind string, message any, options ...cluster.GrainCallOption) (Future, error) {
	return r.future(r.contextFor(kind), identity, kind, message, options...)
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
func (e *expiry) run(ctx context.Context, caches *caches) {
	for {
		due := e.take()
		select {
		case <-ctx.Done():
			return
		case <-time.After(clientMemory):
		}
		for key := range due {
			caches.of(key.kind).Remove(key.identity, key.kind)
		}
	}
}
