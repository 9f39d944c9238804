package group

import (
	"context"
	"fmt"
	"sync"

	"railyard/actors"
	"railyard/rma"
)

// copies provides the memory for the owner's copies of versions. New pages cost several times as much as copying to them, so the pool of a
// version that has ended serves a later one. Each pool holds one copy, because RDMA pins a pool as a whole.
type copies struct {
	mu     sync.Mutex
	spare  *actors.Pool // nil if there is none
	closed bool
}

// lease returns a buffer that may hold an older version's bytes. Pass its pool to recycle once the buffer is released.
func (c *copies) lease(node *actors.Node, size int) (*actors.Pool, *actors.Buffer, error) {
	c.mu.Lock()
	pool := c.spare
	c.spare = nil
	c.mu.Unlock()
	if pool != nil {
		if pool.Stats().Limit <= 4*size { // a much larger pool would waste its memory
			if buffer, err := pool.TryLease(size, rma.RemoteRead); err == nil {
				return pool, buffer, nil
			}
		}
		pool.Close()
	}
	pool, err := node.NewPool(actors.PoolConfig{Limit: size + size/16, NoClear: true}) // versions often grow a little
	if err != nil {
		return nil, nil, err
	}
	buffer, err := pool.TryLease(size, rma.RemoteRead)
	if err != nil {
		pool.Close()
	}
	return pool, buffer, err
}

// recycle makes a pool the spare one. With nil, it frees the spare pool and all later ones.
func (c *copies) recycle(pool *actors.Pool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closed = c.closed || pool == nil
	if !c.closed || pool == nil {
		pool, c.spare = c.spare, pool
	}
	if pool != nil {
		pool.Close()
	}
}

// snapshot copies the caller's message and memory, and returns the size of the latter. Members read only this copy.
func (g *Group) snapshot(ctx context.Context, p *publication, message any, refs []rma.Ref) (size int, err error) {
	if message != nil {
		if p.tail, err = g.node.Encode(message); err != nil {
			return 0, err
		}
	}
	p.offer = request{Op: opOffer, MessageSize: len(p.tail)}
	for _, ref := range refs {
		p.offer.Sizes = append(p.offer.Sizes, ref.Len())
	}
	offsets, size, err := layout(p.offer.Sizes)
	if err != nil {
		return 0, err
	}
	fill := func(memory []byte) error {
		end := 0
		for i, ref := range refs {
			clear(memory[end:offsets[i]]) // members must not get an older version's bytes
			end = offsets[i] + p.offer.Sizes[i]
			if err := g.node.Get(ctx, ref, 0, memory[offsets[i]:end]); err != nil {
				return fmt.Errorf("reading ref %d: %w", i, err)
			}
		}
		return ctx.Err()
	}
	if size <= maxInline {
		p.tail = append(p.tail, make([]byte, size)...)
		return size, fill(p.tail[p.offer.MessageSize:])
	}
	pool, buffer, err := g.copies.lease(g.node, size)
	if err != nil {
		return 0, err
	}
	p.offer.Origin = buffer.Ref()
	context.AfterFunc(p.ctx, func() {
		p.deliveries.Wait()
		releaseAfterReads(g.node, buffer, p.readers, p.offer.Version)
		g.copies.recycle(pool)
	})
	return size, buffer.Use(fill)
}
