package actors

import (
	"errors"
	"fmt"
	"sync"

	"go.uber.org/zap"

	"railyard/actors/internal/extent"
	"railyard/rma"
)

// ErrReleased means that a [Buffer] has ended: it was released, its owner has ended, or its time has run out.
var ErrReleased = errors.New("actors: buffer was released")

// Buffer is memory on lease from a [Pool]. Peers access it through its Ref. It is safe for concurrent use.
type Buffer struct {
	pool   *Pool
	extent extent.Extent
	size   int
	done   chan struct{}

	// revoking is held while a key is revoked or replaced, which may wait for an RDMA device. It is taken before mu.
	revoking sync.Mutex
	failed   error // from a Revoke: a device may still access the memory, so it is never recycled. Owner: revoking

	mu sync.Mutex
	// Owner of the rest: mu. Changing region also takes revoking.
	region   *rma.Region
	lifetime *lifetime // nil: until Release
	cause    error     // why it has ended, or nil
	users    int       // calls of Use in progress
	revoked  bool      // it has ended, and no peer can access it; the last user recycles it
	shared   bool      // the application has seen the memory, and may have passed it to an operation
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

// Ref returns a reference to put into a message. Once the buffer has ended, operations on it fail with rma.ErrRevoked, or with
// rma.ErrUnknownRegion once the node has forgotten its key.
func (b *Buffer) Ref() rma.Ref {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.pool.node.Ref(b.region)
}

// Bytes returns the memory, or nil if the buffer has ended. The slice is valid until the buffer ends. If that can happen at any moment,
// because of a time limit or an owner other than the calling actor, call [Buffer.Use] instead, or [Buffer.Keep] first.
func (b *Buffer) Bytes() []byte {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.cause != nil {
		return nil
	}
	b.shared = true
	return b.memory()
}

// Use calls f with the memory, and returns its error. If the buffer ends meanwhile, its key is revoked at once, but the memory is not
// recycled before f returns. If it has ended already, Use returns [Buffer.Err] instead.
func (b *Buffer) Use(f func(memory []byte) error) error {
	b.mu.Lock()
	if b.cause != nil {
		defer b.mu.Unlock()
		return b.cause
	}
	b.users, b.shared = b.users+1, true
	b.mu.Unlock()
	defer b.recycleAfter(func() { b.users-- })
	return f(b.memory())
}

// Seal makes the buffer read-only for peers. It revokes the key, so that no put lands after it returns nil, and [Buffer.Ref] then returns
// a new one with RemoteRead. Sealing a read-only buffer does nothing.
//
// After any error the buffer has ended. It is [Buffer.Err], or an error of [Node.Register] or rma.Region.Revoke.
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
	if b.failed = b.region.Revoke(); b.failed != nil {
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

// Keep replaces the buffer's owner and time limit with the options. Without any, the buffer lasts until Release. If it has ended already,
// Keep returns [Buffer.Err].
func (b *Buffer) Keep(opts ...LeaseOption) error {
	terms, err := termsOf(opts)
	if err != nil {
		return err
	}
	return b.setTerms(terms)
}

// Release revokes the key, and then gives the memory back to the pool. It never waits for the network, and may be called repeatedly.
// Memory that one of this node's puts or gets still uses goes back when that has completed.
//
// It fails only with rma.ErrStillMapped, if an RDMA device has failed. The pool then never reuses that memory.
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

// endsWith reports whether the buffer has not ended, and Keep has not replaced the lifetime.
func (b *Buffer) endsWith(l *lifetime) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.lifetime == l && b.cause == nil
}

// expire ends the buffer, unless Keep has replaced the lifetime. It does not wait for a device.
func (b *Buffer) expire(l *lifetime, reason string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.lifetime != l || b.cause != nil {
		return
	}
	b.cause = fmt.Errorf("%w: %s", ErrReleased, reason)
	go func() {
		if err := b.Release(); err != nil {
			b.pool.node.log.Error("a buffer cannot be recycled", zap.Error(err))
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
	if b.failed = b.region.Revoke(); b.failed == nil {
		b.recycleAfter(func() { b.revoked = true })
	}
	return b.failed
}

// recycleAfter makes a change under the lock, and recycles the memory if neither a peer nor a call of Use can access it any more. That
// holds after exactly one change, because Use does not begin on a buffer that has ended.
func (b *Buffer) recycleAfter(change func()) {
	b.mu.Lock()
	change()
	free, shared := b.revoked && b.users == 0, b.shared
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

// Err returns nil until the buffer ends, and then an error that wraps [ErrReleased] and gives the reason.
func (b *Buffer) Err() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.cause
}

// Format writes the size and the key's fingerprint whatever the verb, so that no verb shows memory or token.
func (b *Buffer) Format(f fmt.State, _ rune) { _, _ = fmt.Fprintf(f, "buffer(%s)", b.Ref()) }
