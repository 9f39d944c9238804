package actors

import (
	"context"
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors/internal/pool"
	"railyard/internal/base/cause"
	"railyard/rma"
)

// Errors of memory outside the Go heap. Test for them with errors.Is.
var (
	// ErrAlloc is wrapped by the errors of Node.Alloc and Node.NewPool.
	ErrAlloc = pool.ErrAlloc
	// ErrInUse means that a region or an open operation still uses the memory.
	ErrInUse = pool.ErrInUse
	// ErrNotAllocated means that the slice is not one that this node's Alloc returned, or that it was freed already. For
	// Pool.Join, it means that a buffer is not from that pool.
	ErrNotAllocated = pool.ErrNotAllocated
	// ErrPoolClosed means that the pool was closed, or its node shut down.
	ErrPoolClosed = pool.ErrClosed
	// ErrReleased means that a [Buffer] has ended: it was released, its owner has ended, or its time has run out.
	ErrReleased = pool.ErrReleased
)

// Free unmaps memory from Alloc. buf must start where the allocation starts and have its capacity. Nobody may touch it afterwards.
//
// It returns ErrInUse, and frees nothing, while any part is registered or belongs to a put or get that has not completed, even one
// that was requested by message and is still queued. Messages hold copies of such memory, so they do not keep it in use. The exception
// is protoactor's own Send to a local actor, of which Free does not know. Other errors: ErrNotAllocated.
func (n *Node) Free(buf []byte) error {
	if err := n.memory.Free(buf[:cap(buf)]); err != nil {
		return fmt.Errorf("free %d bytes: %w", cap(buf), err)
	}
	return nil
}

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
	node *Node
	pool *pool.Pool
}

// NewPool returns an empty pool. [Pool.Close] or [Node.Shutdown] ends it. Errors wrap [ErrAlloc].
func (n *Node) NewPool(cfg PoolConfig) (*Pool, error) {
	p, err := pool.New(n.forPool(), cfg.Limit, !cfg.NoClear)
	if err != nil {
		return nil, err
	}
	return &Pool{n, p}, nil
}

// Lease returns a zeroed, page-aligned buffer of size bytes, to which its Ref grants the rights. It lasts until [Buffer.Release], unless
// an option ends it sooner.
//
// While the pool has no free run of that size, Lease waits, in turn with other callers, until ctx ends. The error then wraps rma.ErrLimit
// and the context's error. Others are rma.ErrTooLarge for a size above the limit, [ErrPoolClosed], [ErrNoTarget] for a bad owner, and
// those of [Node.Register]. If ctx has already ended, Lease fails even if there is room; see [Pool.TryLease].
func (p *Pool) Lease(ctx context.Context, size int, rights rma.Rights, opts ...LeaseOption) (*Buffer, error) {
	return p.lease(size, opts, func(terms pool.Terms) (*pool.Buffer, error) { return p.pool.Lease(ctx, size, rights, terms) })
}

// TryLease is like [Pool.Lease], but never waits, so it suits Receive. If the pool has no room, the error wraps rma.ErrLimit. There is none
// while a call of Lease waits, because the free memory is reserved for that.
func (p *Pool) TryLease(size int, rights rma.Rights, opts ...LeaseOption) (*Buffer, error) {
	return p.lease(size, opts, func(terms pool.Terms) (*pool.Buffer, error) { return p.pool.TryLease(size, rights, terms) })
}

func (p *Pool) lease(size int, opts []LeaseOption, take func(pool.Terms) (*pool.Buffer, error)) (*Buffer, error) {
	b := &Buffer{node: p.node}
	terms, err := termsOf(opts)
	if err == nil {
		b.lease, err = take(terms)
	}
	if err != nil {
		return nil, fmt.Errorf("lease of %d bytes: %w", size, err)
	}
	return b, nil
}

// Join returns one reference to several of the pool's buffers, which must have the same size. To peers they look like one buffer, in which
// buffers[i] begins at offset i × size. So a single [Node.PutV] or [Node.Put] fills them all, with one cancel and one rma.Notify, wherever
// they lie in the pool. The Ref reaches no other memory, and needs no other key to be handed out.
//
// The Ref ends as a whole: when release is called, an option applies, or any of the buffers ends. If it allows writing, [Buffer.Seal] on
// any of them ends it too. Operations then fail as for a [Buffer]. The buffers live on, and may be joined again or several times.
// release may be called repeatedly, and has the guarantees and the error of [Buffer.Release].
//
// On RDMA rails, the data of a Ref to more than one buffer is copied instead of being placed by the NIC.
//
// Errors wrap [ErrReleased] for a buffer that has ended, [ErrNotAllocated] for one of another pool, rma.ErrBounds for one of another size,
// rma.ErrOverlap for one that is listed twice, rma.ErrRights for one that lacks the rights, and rma.ErrTooLarge for more than
// rma.MaxPieces. Others are [ErrNoTarget] for a bad owner, and those of [Node.Register].
func (p *Pool) Join(buffers []*Buffer, rights rma.Rights, opts ...LeaseOption) (ref rma.Ref, release func() error, err error) {
	leases := make([]*pool.Buffer, len(buffers))
	for i, b := range buffers {
		if b != nil {
			leases[i] = b.lease
		}
	}
	var join *pool.Buffer
	terms, err := termsOf(opts)
	if err == nil {
		join, err = p.pool.Join(leases, rights, terms)
	}
	if err != nil {
		return nil, nil, fmt.Errorf("joining %d buffers: %w", len(buffers), err)
	}
	return p.node.Ref(join.Region()), join.Release, nil
}

// Stats returns the pool's current use.
func (p *Pool) Stats() PoolStats { return PoolStats(p.pool.Stats()) }

// Close fails waiting and later leases. Buffers stay valid, and the memory is unmapped after the last one has ended. It may be called
// repeatedly.
func (p *Pool) Close() { p.pool.Close() }

// LeaseOption limits the life of a [Buffer]: [OwnedBy] or [ExpiresAfter]. With both, the first to apply ends it.
type LeaseOption func(*leaseTerms)

type leaseTerms pool.Terms

// OwnedBy ends a buffer with an actor, local or remote: when that stops, does not exist, or its session ends. A local owner's buffers also
// end when it is restarted, after its Restarting handler has returned. A remote owner must be one that this node may watch.
//
// The sender of a call or a future's request is not an actor, and is refused: give such a buffer a time limit.
//
// A remote owner that restarts after a panic keeps its buffers. If the owner has already stopped, the lease succeeds, and the buffer ends
// as soon as this node finds that out.
func OwnedBy(owner *actor.PID) LeaseOption {
	return func(t *leaseTerms) { t.Owned, t.Owner = true, owner }
}

// ExpiresAfter ends a buffer after a time, which counts from the return of Lease or Keep. Puts do not extend it, so allow for the slowest
// upload.
func ExpiresAfter(limit time.Duration) LeaseOption {
	return func(t *leaseTerms) { t.Timed, t.Limit = true, limit }
}

func termsOf(opts []LeaseOption) (pool.Terms, error) {
	var t pool.Terms
	for _, opt := range opts {
		if opt != nil {
			opt((*leaseTerms)(&t))
		}
	}
	switch {
	case t.Owned && t.Owner.GetId() == "":
		return t, fmt.Errorf("OwnedBy: %w", ErrNoTarget)
	case t.Owned && isFuture(t.Owner.Id):
		return t, cause.Reword(ErrNoTarget, "OwnedBy names the sender of a call, which is not an actor (use ExpiresAfter)")
	}
	return t, nil
}
