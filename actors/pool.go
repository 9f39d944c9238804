package actors

import (
	"context"
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"railyard/actors/internal/pool"
	"railyard/internal/base/cause"
	"railyard/internal/base/mem"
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
	case t.Owned && isRequest(t.Owner.Id):
		return t, cause.Reword(ErrNoTarget, "OwnedBy names the sender of a call, which is not an actor (use ExpiresAfter)")
	}
	return t, nil
}

// Buffer is memory on lease from a [Pool]. Peers access it through its Ref. It is safe for concurrent use.
type Buffer struct {
	node  *Node
	lease *pool.Buffer
}

// Len returns the size in bytes.
func (b *Buffer) Len() int { return b.lease.Len() }

// Ref returns a reference to put into a message. Once the buffer has ended, operations on it fail with rma.ErrRevoked, or with
// rma.ErrUnknownRegion once the node has forgotten its key.
func (b *Buffer) Ref() rma.Ref { return b.node.Ref(b.lease.Region()) }

// PutTo is [Node.Put] with the whole buffer as the data. If the buffer has ended, it returns [Buffer.Err].
func (b *Buffer) PutTo(ctx context.Context, ref rma.Ref, offset uint64, opts ...rma.Option) error {
	return b.Use(func(memory []byte) error { return b.node.Put(ctx, ref, offset, memory, opts...) })
}

// GetFrom is [Node.Get] with the whole buffer as the destination. If the buffer has ended, it returns [Buffer.Err].
func (b *Buffer) GetFrom(ctx context.Context, ref rma.Ref, offset uint64, opts ...rma.Option) error {
	return b.Use(func(memory []byte) error { return b.node.Get(ctx, ref, offset, memory, opts...) })
}

// Bytes is a lower-level form of [Buffer.Use], for a buffer that cannot end meanwhile: one without a time limit, and without an owner other
// than the calling actor. The slice is valid until the buffer ends. After that, Bytes logs a warning and returns an empty slice,
// with which a put, a get, a send or a stream fails with [ErrReleased].
func (b *Buffer) Bytes() []byte {
	memory, err := b.lease.Bytes()
	if err != nil {
		b.node.log.Warn("Buffer.Bytes returns no memory, because the buffer has ended (use PutTo, GetFrom or Use)", zap.Error(err))
		return mem.Released()
	}
	return memory
}

// Use calls f with the memory, and returns its error. If the buffer ends meanwhile, its key is revoked at once, but the memory is not
// recycled before f returns. If it has ended already, Use returns [Buffer.Err] instead.
func (b *Buffer) Use(f func(memory []byte) error) error { return b.lease.Use(f) }

// Seal makes the buffer read-only for peers. It revokes the key, so that no put lands after it returns nil, and [Buffer.Ref] then returns
// a new one with RemoteRead. Sealing a read-only buffer does nothing.
//
// After any error the buffer has ended. It is [Buffer.Err], or an error of [Node.Register] or rma.Region.Revoke.
func (b *Buffer) Seal() error { return b.lease.Seal() }

// Release revokes the key, and then gives the memory back to the pool. It never waits for the network, and may be called repeatedly.
// Memory that one of this node's puts or gets still uses goes back when that has completed.
//
// It fails only with rma.ErrStillMapped, if an RDMA device has failed. The pool then never reuses that memory.
func (b *Buffer) Release() error { return b.lease.Release() }

// Done returns a channel that is closed when the buffer has ended and its key is revoked. The pool reuses the memory only once
// [Buffer.Use] has returned.
func (b *Buffer) Done() <-chan struct{} { return b.lease.Done() }

// Err returns nil until the buffer ends, and then an error that wraps [ErrReleased] and gives the reason.
func (b *Buffer) Err() error { return b.lease.Err() }

// Keep replaces the buffer's owner and time limit with the options. Without any, the buffer lasts until Release. If it has ended already,
// Keep returns [Buffer.Err].
func (b *Buffer) Keep(opts ...LeaseOption) error {
	terms, err := termsOf(opts)
	if err != nil {
		return err
	}
	return b.lease.SetTerms(terms)
}

// Format writes the size and the key's fingerprint whatever the verb, so that no verb shows memory or token.
func (b *Buffer) Format(f fmt.State, _ rune) { _, _ = fmt.Fprintf(f, "buffer(%s)", b.Ref()) }

// Offer lets peers read an actor's data, which may be empty, and returns a reference to it. Call it inside Receive. It copies nothing, and
// needs no [Pool]. The offer lasts until release is called, or the actor stops or restarts; gets then fail as for a [Buffer].
//
// Do not change data meanwhile. release may be called repeatedly, from any goroutine, and has the error of [Buffer.Release].
// Offer's errors are those of [Node.Register], and [ErrNoTarget] if the actor's system has no node.
func Offer(c actor.Context, data []byte) (ref rma.Ref, release func() error, err error) {
	n := NodeOf(c)
	if n == nil {
		return nil, nil, cause.Reword(ErrNoTarget, "offering %d bytes: the actor's system has no node", len(data))
	}
	memory := data
	if len(data) == 0 { // a region cannot be empty, but the range of a Ref can
		memory = make([]byte, 1)
	}
	region, err := n.Register(memory, rma.RemoteRead)
	if err != nil {
		return nil, nil, fmt.Errorf("offering %d bytes: %w", len(data), err)
	}
	ref, _ = n.Ref(region).Slice(0, len(data)) // the range is inside the region
	return ref, pool.Follow(n.forPool(), region, pool.Terms{Owned: true, Owner: c.Self()}), nil
}
