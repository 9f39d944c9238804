package pool

import (
	"errors"
	"fmt"
	"sync"

	"go.uber.org/zap"

	"railyard/internal/base/mem"
	"railyard/rma"
)

// Buffer is memory on lease from a Pool.
type Buffer struct {
	pool   *Pool
	extent Extent
	size   int
	done   chan struct{}
	// members are the buffers whose memory a join covers; see Pool.Join.
	members []*Buffer

	// revoking is held while a key is revoked or replaced, which may wait for an RDMA device. It is taken before mu, and before
	// the locks of the buffer's joins.
	revoking sync.Mutex
	failed   error // from a Revoke: a device may still access the memory, so it is never recycled. Owner: revoking

	mu sync.Mutex
	// Owner of the rest: mu. Changing region also takes revoking.
	region   *rma.Region
	lifetime *lifetime // nil: until Release
	cause    error     // why it has ended, or nil
	users    int       // calls of Use in progress
	revoked  bool      // it has ended, and no peer can access it; the last user recycles it
	// tracked is set once the application has seen the memory, and so may pass it to an operation.
	tracked *mem.Tracked
	// joins cover the buffer's memory, with at most these rights.
	joins  map[*Buffer]struct{}
	rights rma.Rights
}

// Follow revokes a region of the application's own memory on the terms, or when release is called.
func Follow(n *Node, region *rma.Region, terms Terms) (release func() error) {
	b := newGrant(n, region)
	_ = b.SetTerms(terms) // it fails only for a buffer that has ended
	return b.Release
}

// newGrant returns a Buffer that has a key, but no memory of its own. The owner of that counts as a user for good, so nothing is recycled.
func newGrant(n *Node, region *rma.Region) *Buffer {
	return &Buffer{pool: &Pool{node: n}, region: region, done: make(chan struct{}), users: 1}
}

func (b *Buffer) memory() []byte {
	memory, _ := b.pool.memory.Slice(uint64(b.extent.Start*pageSize), uint64(b.size))
	return memory
}

func (b *Buffer) register(rights rma.Rights) (*rma.Region, error) {
	return b.pool.memory.Sub(uint64(b.extent.Start*pageSize), uint64(b.size), rights)
}

// Len returns the size in bytes.
func (b *Buffer) Len() int { return b.size }

// Region returns the region that has the buffer's current key.
func (b *Buffer) Region() *rma.Region {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.region
}

// Bytes returns the memory, or why the buffer has ended.
func (b *Buffer) Bytes() ([]byte, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.cause != nil {
		return nil, b.cause
	}
	return b.share(), nil
}

// share returns the memory for the application. Called with the lock held.
func (b *Buffer) share() []byte {
	memory := b.memory()
	if b.tracked == nil {
		b.tracked = b.pool.node.Users.Operations.Track(memory)
	}
	return memory
}

// Use calls f with the memory, which is not recycled meanwhile.
func (b *Buffer) Use(f func(memory []byte) error) error {
	b.mu.Lock()
	if b.cause != nil {
		defer b.mu.Unlock()
		return b.cause
	}
	b.users++
	memory := b.share()
	b.mu.Unlock()
	defer b.recycleAfter(func() { b.users-- })
	return f(memory)
}

// Seal replaces the key by a read-only one. After an error the buffer has ended.
func (b *Buffer) Seal() error {
	err := b.replaceKey()
	if err != nil {
		_ = b.Release() // its only error is that of the Revoke above
	}
	return err
}

func (b *Buffer) replaceKey() error {
	b.revoking.Lock()
	defer b.revoking.Unlock()
	if err := b.Err(); err != nil || b.region.Key().Rights() == rma.RemoteRead {
		return err
	}
	b.failed = errors.Join(b.restrict(rma.RemoteRead), b.region.Revoke())
	if b.failed != nil {
		return b.failed
	}
	sealed, err := b.register(rma.RemoteRead)
	if err != nil {
		return fmt.Errorf("sealing a buffer: %w", err)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.region = sealed
	return b.cause
}

// Release revokes the key, and then recycles the memory.
func (b *Buffer) Release() error {
	b.mu.Lock()
	lifetime := b.lifetime
	if b.lifetime = nil; b.cause == nil {
		b.cause = ErrReleased
	}
	b.mu.Unlock()
	lifetime.cancel()
	return b.revoke()
}

// expire ends the buffer, unless SetTerms has replaced the lifetime. It does not wait for a device.
func (b *Buffer) expire(l *lifetime, reason string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.lifetime != l || b.cause != nil {
		return
	}
	b.cause = fmt.Errorf("%w: %s", ErrReleased, reason)
	go func() {
		if err := b.Release(); err != nil {
			b.pool.node.Log.Error("a buffer cannot be recycled", zap.Error(err))
		}
	}()
}

// revoke revokes the key of a buffer that has ended.
func (b *Buffer) revoke() error {
	b.revoking.Lock()
	defer b.revoking.Unlock()
	select {
	case <-b.done:
		return b.failed
	default:
	}
	defer close(b.done)
	b.failed = errors.Join(b.restrict(0), b.region.Revoke())
	if b.failed == nil {
		b.leaveMembers()
		b.recycleAfter(func() { b.revoked = true })
	}
	return b.failed
}

// recycleAfter makes a change under the lock, and recycles the memory if neither a peer nor a call of Use can access it any more. That
// holds after exactly one change, because Use does not begin on a buffer that has ended.
func (b *Buffer) recycleAfter(change func()) {
	b.mu.Lock()
	change()
	free, shared := b.revoked && b.users == 0, b.tracked != nil
	b.mu.Unlock()
	switch {
	case free && shared:
		b.pool.putWhenUnused(b, minRecyclePause)
	case free:
		b.pool.put(b.extent)
	}
}

// Done returns a channel that is closed when the buffer has ended and its key is revoked.
func (b *Buffer) Done() <-chan struct{} { return b.done }

// Err returns why the buffer has ended, or nil.
func (b *Buffer) Err() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.cause
}
