package endpoint

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"railyard/endpoint/flow/outbound"
	"railyard/internal/protoactor"
)

// This file counts the goroutines that wait for a peer. An actor that does is not stuck, and its node tells those who send to it so
// (endpoint/flow/outbound/blocked.go).

// awaitedRoutes counts, for each route, the actors that wait for a connection or a next process. It is safe for concurrent use.
type awaitedRoutes struct {
	mu     sync.Mutex
	actors map[*Route]int
}

func (a *awaitedRoutes) add(r *Route, n int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.actors == nil {
		a.actors = make(map[*Route]int)
	}
	a.actors[r] += n
	if a.actors[r] == 0 {
		delete(a.actors, r)
	}
}

func (a *awaitedRoutes) list() []*Route {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Collect(maps.Keys(a.actors))
}

// WaitsForPeer reports whether any sender of the node waits for credit or a slow link, or an actor for a connection or a next process.
// It takes the lock of every endpoint.
func (m *Manager) WaitsForPeer() bool {
	if m.waiting.Load() > 0 || slices.ContainsFunc(m.awaited.list(), (*Route).expected) {
		return true
	}
	return slices.ContainsFunc(m.all(), func(e *Endpoint) (blocks bool) {
		e.inspect(func() { blocks = e.outbox.Blocks() })
		return blocks
	})
}

// expected reports whether a wait for the route's next session will end soon, or depends only on data that is moving. Calls to a peer
// that is away would hide a hung actor for good. Before its last call, a leaving peer may itself be waiting for the caller.
func (r *Route) expected() bool {
	if e := r.Endpoint(); e != nil {
		return e.isClosing()
	}
	return r.m.absentPeer(r.address).Expected(r.m.limits, r.m.now())
}

// actorWaits counts a wait for the route's next session until done is called, if the caller runs an actor.
func (r *Route) actorWaits() (done func()) {
	if !protoactor.InActor() {
		return func() {}
	}
	r.m.awaited.add(r, 1)
	return func() { r.m.awaited.add(r, -1) }
}

// pauseUntil delays a sender that is ahead of the rails. Its message has been taken, so the end of ctx is no error.
func (m *Manager) pauseUntil(ctx context.Context, caughtUp <-chan struct{}) {
	m.waiting.Add(1)
	defer m.waiting.Add(-1)
	limit := time.NewTimer(outbound.MaxPause)
	defer limit.Stop()
	select {
	case <-caughtUp:
	case <-limit.C:
	case <-ctx.Done():
	}
}
