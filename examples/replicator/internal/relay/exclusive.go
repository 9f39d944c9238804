package relay

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// errOccupied is how the refusal of a second writer crosses a stream. A node of v0.2.0 passes it on to its client as it is.
const errOccupied = syscall.EOPNOTSUPP

var errBarred = fmt.Errorf("another client is writing to this volume, or this one was evicted: %w", syscall.EPERM)

// A second writer waits for a moment before it is refused, because the first may be its own earlier connection, or may just be leaving.
const (
	contestPoll = 25 * time.Millisecond
	settleTime  = 100 * time.Millisecond // a write of the holder after this proves that it is alive
	idleTime    = 2 * time.Second        // for an idle holder; by then a keepalive probe has ended a half-open connection
	streamTime  = 8 * time.Second        // for a holder known only by its stream, which outlives a dead node by some seconds
)

// writeLock is the primary's record of the one session that may write under --exclusive. Tokens keep the data safe without it.
type writeLock struct {
	mu     sync.Mutex // serializes changes of holder
	holder atomic.Uint64
	writes atomic.Uint64 // by holders
}

// claim returns nil if a session may write, and errOccupied if another one that has written is connected and alive.
func (r *Relay) claim(ctx context.Context, token uint64) error {
	if !r.clients.Exclusive() {
		return nil
	}
	if r.lock.holder.Load() == token {
		r.lock.writes.Add(1)
		return nil
	}
	var writes uint64
	for began := time.Now(); ; {
		granted, alive := r.tryClaim(token, began)
		if time.Since(began) <= settleTime {
			writes = r.lock.writes.Load()
		}
		switch {
		case granted:
			return nil
		case alive || r.lock.writes.Load() != writes:
			return errOccupied
		}
		select {
		case <-time.After(contestPoll):
		case <-ctx.Done():
			return gone(context.Cause(ctx))
		}
	}
}

// tryClaim takes the lock if its holder is gone. Otherwise it reports whether the holder has been there for long enough since began.
func (r *Relay) tryClaim(token uint64, began time.Time) (granted, alive bool) {
	written := r.volume.Writer() // it names the holder after a change of primary
	r.lock.mu.Lock()
	defer r.lock.mu.Unlock()
	holder := max(r.lock.holder.Load(), written)
	if holder != token {
		asOf, listed := r.clients.CanWrite(holder)
		if !asOf.IsZero() {
			return false, asOf.Sub(began) > idleTime
		}
		if !listed && r.attached(holder) {
			return false, time.Since(began) > streamTime
		}
	}
	r.lock.holder.Store(max(holder, token))
	return true, false
}

func (r *Relay) attached(token uint64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.streams[token] != nil
}
