package pool

import (
	"container/list"
	"context"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"railyard/internal/base/cause"
	"railyard/internal/base/mem"
	"railyard/rma"
)

// Node is what a pool needs from its node. No function blocks.
type Node struct {
	System  *actor.ActorSystem
	Log     *zap.Logger
	Arena   *Arena
	Users   Users
	Running context.Context // ends with the node
	// IsLocal reports whether an address is this node's. LocalID translates the id by which peers know a local actor.
	IsLocal func(address string) bool
	LocalID func(id string) string
	// PostTo delivers a system message to a local process. Watching reports whether a local process watches a remote one.
	PostTo   func(p actor.Process, id string, message any)
	Watching func(watcher, watchee string) bool
	// CancelOrphanedGets is that of endpoint.Manager.
	CancelOrphanedGets func(into *mem.Tracked)
}

// Stats is actors.PoolStats.
type Stats struct{ Limit, Used, Buffers, Waiting int }

// Pool leases buffers from one mapping. A buffer's memory is recycled only after its key is revoked.
type Pool struct {
	node   *Node
	memory *rma.Region
	clears bool
	detach func() bool // from the node's shutdown

	mu sync.Mutex
	// Owner of the rest: mu.
	free    *extentSet
	used    int       // pages
	buffers int       // extents that are not free
	touched int       // no page from this one on has ever been leased
	waiters list.List // of *leaseWaiter, oldest first
	closed  bool
}

// leaseWaiter is a call of Lease that waits for memory.
type leaseWaiter struct {
	pages int
	// result gets the memory, or is closed with the pool.
	result chan allotment
}

// allotment is the memory of one buffer.
type allotment struct {
	Extent
	stale int // how many of its first pages may hold a former user's bytes
}

var pageSize = os.Getpagesize()

func pagesOf(size int) int { return (size-1)/pageSize + 1 }

// New returns an empty pool of limit bytes. If clears is set, it zeroes each buffer.
func New(n *Node, limit int, clears bool) (*Pool, error) {
	if limit <= 0 {
		return nil, fmt.Errorf("%w: PoolConfig.Limit is %d, and must be positive", ErrAlloc, limit)
	}
	memory, err := n.Arena.mapPages(pagesOf(limit)*pageSize, n.Users, true)
	if err != nil {
		return nil, err
	}
	p := &Pool{node: n, memory: memory, clears: clears, free: newExtentSet(pagesOf(limit))}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.detach = context.AfterFunc(n.Running, p.Close)
	return p, nil
}

// Lease returns a buffer, and waits for memory until ctx ends.
func (p *Pool) Lease(ctx context.Context, size int, rights rma.Rights, terms Terms) (*Buffer, error) {
	return p.lease(size, rights, terms, func(pages int) (allotment, error) { return p.take(ctx, pages) })
}

// TryLease returns a buffer if it need not wait for one.
func (p *Pool) TryLease(size int, rights rma.Rights, terms Terms) (*Buffer, error) {
	return p.lease(size, rights, terms, p.tryTake)
}

func (p *Pool) lease(size int, rights rma.Rights, terms Terms, take func(pages int) (allotment, error)) (*Buffer, error) {
	switch {
	case size <= 0:
		return nil, rma.ErrEmptyRegion
	case uint64(size) > p.memory.Len():
		return nil, cause.Reword(rma.ErrTooLarge, "PoolConfig.Limit is %d", p.memory.Len())
	case rights == 0 || !(rma.RemoteRead | rma.RemoteWrite).Allows(rights):
		return nil, rma.ErrNoRights
	}
	a, err := take(pagesOf(size))
	if err != nil {
		return nil, err
	}
	b := &Buffer{pool: p, extent: a.Extent, size: size, rights: rights, done: make(chan struct{})}
	if p.clears {
		clear(b.memory()[:min(size, a.stale*pageSize)])
	}
	if b.region, err = b.register(rights); err != nil {
		p.put(a.Extent)
		return nil, err
	}
	_ = b.SetTerms(terms) // it fails only for a buffer that has ended
	return b, nil
}

// take waits for memory.
func (p *Pool) take(ctx context.Context, pages int) (allotment, error) {
	w := &leaseWaiter{pages: pages, result: make(chan allotment, 1)}
	p.mu.Lock()
	if p.closed || p.node.Running.Err() != nil {
		p.mu.Unlock()
		return allotment{}, p.closedError()
	}
	if err := ctx.Err(); err != nil {
		p.mu.Unlock()
		return allotment{}, err
	}
	turn := p.waiters.PushBack(w)
	p.serve()
	p.mu.Unlock()

	var a allotment
	var ok bool
	select {
	case a, ok = <-w.result:
	case <-ctx.Done():
		if err := p.giveUp(turn); err != nil {
			return a, cause.Ended(ctx.Err(), err)
		}
		a, ok = <-w.result
	}
	if !ok {
		return a, p.closedError()
	}
	return a, nil
}

// tryTake takes memory at once. It does not pass a waiter, which could otherwise starve.
func (p *Pool) tryTake(pages int) (allotment, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed || p.node.Running.Err() != nil {
		return allotment{}, p.closedError()
	}
	if p.waiters.Len() > 0 {
		return allotment{}, fmt.Errorf("earlier leases are waiting: %w", p.fullError())
	}
	a, ok := p.allot(pages)
	if !ok {
		return a, p.fullError()
	}
	return a, nil
}

// allot takes memory if enough of it is free in one run. Called with the lock held.
func (p *Pool) allot(pages int) (allotment, bool) {
	e, ok := p.free.Take(pages)
	if !ok {
		return allotment{}, false
	}
	a := allotment{e, max(p.touched-e.Start, 0)}
	p.used += e.Len
	p.buffers++
	p.touched = max(p.touched, e.End())
	return a, true
}

// fullError is called with the lock held.
func (p *Pool) fullError() error {
	return cause.Reword(rma.ErrLimit, "%d buffers hold %d bytes, and PoolConfig.Limit is %d", p.buffers, p.used*pageSize, p.memory.Len())
}

func (p *Pool) closedError() error {
	if p.node.Running.Err() != nil {
		return fmt.Errorf("%w: %w", ErrClosed, rma.ErrShutdown)
	}
	return ErrClosed
}

// giveUp removes a waiter, and returns why it has waited. It returns nil if the waiter has its result.
func (p *Pool) giveUp(turn *list.Element) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed || len(turn.Value.(*leaseWaiter).result) > 0 {
		return nil
	}
	err := p.fullError()
	p.waiters.Remove(turn)
	p.serve()
	return err
}

// serve gives memory to waiters in order, so that small leases cannot starve a large one. Called with the lock held.
func (p *Pool) serve() {
	for turn := p.waiters.Front(); turn != nil; turn = p.waiters.Front() {
		w := turn.Value.(*leaseWaiter)
		a, ok := p.allot(w.pages)
		if !ok {
			return
		}
		p.waiters.Remove(turn)
		w.result <- a
	}
}

// put recycles memory that nothing can access any more.
func (p *Pool) put(e Extent) {
	p.mu.Lock()
	p.free.Put(e)
	p.used, p.buffers = p.used-e.Len, p.buffers-1
	p.serve()
	last := p.closed && p.buffers == 0
	p.mu.Unlock()
	if last {
		p.unmap()
	}
}

// The pauses between checks of a released buffer that an operation of this node still uses.
const (
	minRecyclePause = time.Millisecond
	maxRecyclePause = 100 * time.Millisecond
)

// putWhenUnused recycles a buffer once no put or get of this node has it as its source or destination. A get whose requester has
// ended too is canceled: nobody can read its data, and a dead peer would keep the memory from the pool for the whole outage.
func (p *Pool) putWhenUnused(b *Buffer, pause time.Duration) {
	if p.node.Users.use(b.memory(), b.tracked) {
		p.node.CancelOrphanedGets(b.tracked)
		time.AfterFunc(pause, func() { p.putWhenUnused(b, min(2*pause, maxRecyclePause)) })
		return
	}
	p.node.Users.Operations.Forget(b.tracked)
	p.put(b.extent)
}

// Stats returns the pool's current use.
func (p *Pool) Stats() Stats {
	p.mu.Lock()
	defer p.mu.Unlock()
	return Stats{Limit: int(p.memory.Len()), Used: p.used * pageSize, Buffers: p.buffers, Waiting: p.waiters.Len()}
}

// Close fails waiting and later leases. The memory is unmapped after the last buffer has ended.
func (p *Pool) Close() {
	p.mu.Lock()
	last := !p.closed && p.buffers == 0
	p.closed = true
	p.detach()
	for p.waiters.Len() > 0 {
		close(p.waiters.Remove(p.waiters.Front()).(*leaseWaiter).result)
	}
	p.mu.Unlock()
	if last {
		p.unmap()
	}
}

func (p *Pool) unmap() {
	if err := p.node.Arena.freePool(p.memory); err != nil {
		p.node.Log.Warn("a buffer pool was not unmapped", zap.Error(err))
	}
}
