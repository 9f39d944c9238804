package main

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"railyard/group"
	"railyard/rma"
)

// causes are the application's own reasons why a group cannot reach its desired state.
type causes struct {
	slowStart, dependencyAway, keeping atomic.Bool
	badVersion                         bool // one has been broadcast, and may be the current one

	mu       sync.Mutex
	releases []func() // of kept versions, and of the buffers that fill stores
}

// keep keeps a member's version beyond the next one, if that fault is active.
func (c *causes) keep(v *group.Version, keep keeper) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.keeping.Load() {
		return
	}
	if release, err := keep(); err == nil {
		c.releases = append(c.releases, release)
	}
}

// removeCauses ends all causes but a bad version.
func (c *causes) removeCauses() {
	c.slowStart.Store(false)
	c.dependencyAway.Store(false)
	c.keeping.Store(false)
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, release := range c.releases {
		release()
	}
	c.releases = nil
}

// fillStore leases most of the free memory of a node's store.
func (w *world) fillStore(node int) {
	pool, err := w.stores[node].Pool(w.Node(node).Node)
	ctx, cancel := context.WithTimeout(context.Background(), time.Millisecond)
	defer cancel()
	for err == nil {
		buffer, errLease := pool.Lease(ctx, 64<<10, rma.RemoteRead)
		if err = errLease; err == nil {
			w.causes.mu.Lock()
			w.releases = append(w.releases, func() { _ = buffer.Release() }) // it fails only with RDMA
			w.causes.mu.Unlock()
		}
	}
}

// crashEarlierOwner leaves the copies of another group in the stores. Its owner dies in a broadcast, and returns at new addresses.
func (w *world) crashEarlierOwner() {
	coverage.add("fault: earlier owner crashes")
	ctx, cancel := context.WithTimeout(context.Background(), soon)
	defer cancel()
	g, err := group.Start(w.Node(0).Node, group.Config{Kind: "worker", Addresses: w.others()})
	w.check(err == nil && g.Wait(ctx, w.nodes-1) == nil, "the earlier group has not started: %v", err)
	const size = 400_003
	err = w.broadcast(ctx, g, content{id: 1 << 20, size: size}, 0)
	w.check(err == nil, "the earlier group's broadcast failed: %v", err)
	w.calls.Go(func() { w.broadcast(ctx, g, content{id: 1 << 21, size: size}, 0) }) //nolint:errcheck // its node dies
	time.Sleep(time.Duration(1+w.rand.IntN(200)) * time.Millisecond)
	w.rails[0] = []int{2, 3}
	w.restart(0)
	w.calls.Wait()
	w.published.Store(0)
}

// finder is a discovery.Changing whose list the world sets.
type finder struct {
	mu        sync.Mutex
	addresses []string
	changed   chan struct{}
}

func (f *finder) set(addresses []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.addresses = addresses
	select {
	case f.changed <- struct{}{}:
	default:
	}
}

// Find implements discovery.Finder.
func (f *finder) Find(context.Context) ([]string, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.addresses, nil
}

// Changed implements discovery.Changing.
func (f *finder) Changed() <-chan struct{} { return f.changed }
