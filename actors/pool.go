package actors

import (
	"container/list"
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"go.uber.org/zap"

	"railyard/actors/internal/extent"
	"railyard/internal/hostapi"
	"railyard/rma"
)

// ErrPoolClosed means that the pool was closed, or its node shut down.
var ErrPoolClosed = errors.New("actors: buffer pool is closed")

// PoolConfig configures a [Pool].
type PoolConfig struct {
	// Limit is the most memory that is leased at a time, in bytes. It is required. Each buffer counts in whole pages.
	Limit int
	// NoClear leaves a former user's bytes in a new buffer, where peers with RemoteRead can get them. By default they are zeroed.
	NoClear bool
}

// PoolStats is the state of a [Pool].
type PoolStats struct {
	// Limit is PoolConfig.Limit, and Used the part of it that cannot be leased now. Both are in bytes, rounded up to pages.
	Limit, Used int
	// Buffers counts the buffers that have not been recycled, and Waiting the calls of Lease that wait.
	Buffers, Waiting int
}

// Pool leases buffers that peers can put to and get from. A buffer's memory is recycled only after its key is revoked, so a late put
// never reaches the next user. It is safe for concurrent use.
//
// A pool is one mapping outside the Go heap, whose pages are allocated at their first use. RDMA rails pin it once, as a whole.
type Pool struct {
	node   *Node
	memory *rma.Region
	clears bool
	owners localOwners
	detach func() bool // from the node's shutdown

	mu sync.Mutex
	// Owner of the rest: mu.
	free    *extent.Set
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
	extent.Extent
	stale int // how many of its first pages may hold a former user's bytes
}

var pageSize = os.Getpagesize()

func pagesOf(size int) int { return (size-1)/pageSize + 1 }

// NewPool returns an empty pool. [Pool.Close] or [Node.Shutdown] ends it. Errors wrap [ErrAlloc].
func (n *Node) NewPool(cfg PoolConfig) (*Pool, error) {
	if cfg.Limit <= 0 {
		return nil, fmt.Errorf("%w: PoolConfig.Limit is %d, and must be positive", ErrAlloc, cfg.Limit)
	}
	memory, err := n.memory.allocPool(pagesOf(cfg.Limit)*pageSize, n.manager().Regions())
	if err != nil {
		return nil, err
	}
	p := &Pool{node: n, memory: memory, clears: !cfg.NoClear, free: extent.NewSet(pagesOf(cfg.Limit))}
	p.owners.start(n)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.detach = context.AfterFunc(n.ctx, p.Close)
	return p, nil
}

// Lease returns a zeroed, page-aligned buffer of size bytes, to which its Ref grants the rights. It lasts until [Buffer.Release], unless
// an option ends it sooner.
//
// While the pool has no free run of that size, Lease waits, in turn with other callers, until ctx ends. The error then wraps rma.ErrLimit
// and the context's error. Others are rma.ErrTooLarge for a size above the limit, [ErrPoolClosed], [ErrNoTarget] for a bad owner, and
// those of [Node.Register].
func (p *Pool) Lease(ctx context.Context, size int, rights rma.Rights, opts ...LeaseOption) (*Buffer, error) {
	b, err := p.lease(ctx, size, rights, opts)
	if err != nil {
		return nil, fmt.Errorf("lease of %d bytes: %w", size, err)
	}
	return b, nil
}

func (p *Pool) lease(ctx context.Context, size int, rights rma.Rights, opts []LeaseOption) (*Buffer, error) {
	terms, err := termsOf(opts)
	switch {
	case err != nil:
		return nil, err
	case size <= 0:
		return nil, rma.ErrEmptyRegion
	case uint64(size) > p.memory.Len():
		return nil, fmt.Errorf("PoolConfig.Limit is %d: %w", p.memory.Len(), rma.ErrTooLarge)
	case rights == 0 || !(rma.RemoteRead | rma.RemoteWrite).Allows(rights):
		return nil, rma.ErrNoRights
	}
	a, err := p.take(ctx, pagesOf(size))
	if err != nil {
		return nil, err
	}
	b := &Buffer{pool: p, extent: a.Extent, size: size, done: make(chan struct{})}
	if p.clears {
		clear(b.memory()[:min(size, a.stale*pageSize)])
	}
	if b.region, err = b.register(rights); err != nil {
		p.put(a.Extent)
		return nil, err
	}
	_ = b.setTerms(terms) // it fails only for a buffer that has ended
	return b, nil
}

// take waits for memory.
func (p *Pool) take(ctx context.Context, pages int) (allotment, error) {
	w := &leaseWaiter{pages: pages, result: make(chan allotment, 1)}
	p.mu.Lock()
	if p.closed || p.node.ctx.Err() != nil {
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
			return a, fmt.Errorf("%w: %w", err, ctx.Err())
		}
		a, ok = <-w.result
	}
	if !ok {
		return a, p.closedError()
	}
	return a, nil
}

func (p *Pool) closedError() error {
	if p.node.ctx.Err() != nil {
		return fmt.Errorf("%w: %w", ErrPoolClosed, rma.ErrShutdown)
	}
	return ErrPoolClosed
}

// giveUp removes a waiter, and returns why it has waited. It returns nil if the waiter has its result.
func (p *Pool) giveUp(turn *list.Element) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed || len(turn.Value.(*leaseWaiter).result) > 0 {
		return nil
	}
	err := fmt.Errorf("%d buffers hold %d bytes, and PoolConfig.Limit is %d: %w", p.buffers, p.used*pageSize, p.memory.Len(), rma.ErrLimit)
	p.waiters.Remove(turn)
	p.serve()
	return err
}

// serve gives memory to waiters in order, so that small leases cannot starve a large one. Called with the lock held.
func (p *Pool) serve() {
	for turn := p.waiters.Front(); turn != nil; turn = p.waiters.Front() {
		w := turn.Value.(*leaseWaiter)
		e, ok := p.free.Take(w.pages)
		if !ok {
			return
		}
		p.waiters.Remove(turn)
		w.result <- allotment{e, max(p.touched-e.Start, 0)}
		p.used, p.buffers, p.touched = p.used+e.Len, p.buffers+1, max(p.touched, e.End())
	}
}

// put recycles memory that nothing can access any more.
func (p *Pool) put(e extent.Extent) {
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
	if p.node.inUse(b.memory()) {
		hostapi.CancelOrphanedGets(p.node.manager(), b.memory())
		time.AfterFunc(pause, func() { p.putWhenUnused(b, min(2*pause, maxRecyclePause)) })
		return
	}
	p.put(b.extent)
}

// Stats returns the pool's current use.
func (p *Pool) Stats() PoolStats {
	p.mu.Lock()
	defer p.mu.Unlock()
	return PoolStats{Limit: int(p.memory.Len()), Used: p.used * pageSize, Buffers: p.buffers, Waiting: p.waiters.Len()}
}

// Close fails waiting and later leases. Buffers stay valid, and the memory is unmapped after the last one has ended. It may be called
// repeatedly.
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
	p.owners.stop()
	if err := p.node.memory.freePool(p.memory); err != nil {
		p.node.log.Warn("a buffer pool was not unmapped", zap.Error(err))
	}
}
