package endpoint

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"railyard/rma"
)

// Route carries the messages to one address. Endpoints come and go behind it, and the first message connects. It stays usable for the
// life of the node, even after the node has forgotten it (MaxRoutes).
type Route struct {
	m       *Manager
	address string
	order   uint64 // of creation
	to      atomic.Pointer[Endpoint]
	retry   chan struct{} // ends the resolver's pause between attempts
	warned  atomic.Bool   // a failure to connect has been logged since the last success

	// Owner of the rest: Manager.lobby.mu.
	backlog   backlog
	resolving bool          // a goroutine works off the backlog
	node      string        // the node that last answered at the address
	failed    uint64        // lobby.serial at the start of the resolver's last failed attempt
	dropped   bool          // the node has forgotten it
	used      time.Duration // when it was made, or last started or stopped resolving
}

// Address returns the address that the route leads to.
func (r *Route) Address() string { return r.address }

// Endpoint returns the endpoint in use, or nil.
func (r *Route) Endpoint() *Endpoint {
	if e := r.live(); e != nil {
		return e
	}
	if other := r.standIn(); other != nil {
		return other.Endpoint()
	}
	return nil
}

func (r *Route) live() *Endpoint {
	e := r.to.Load()
	if e != nil && e.Err() != nil {
		r.to.CompareAndSwap(e, nil)
		return nil
	}
	return e
}

// Buffer returns n uninitialized bytes for the payload of a large message (Outgoing.Lent).
func (r *Route) Buffer(n int) []byte {
	var b []byte
	if e := r.to.Load(); e != nil {
		e.look(func() { b = e.s.SpareBuffer(n) })
		if memory := e.m.cfg.Session.Memory; b == nil && memory != nil {
			b = memory(n)
		}
	}
	if b == nil {
		b = make([]byte, n)
	}
	return b
}

// TrySend sends without waiting. After nil, the message arrives exactly once and in order, or is reported to Host.Undelivered.
func (r *Route) TrySend(m *Outgoing) error {
	_, err := r.try(m)
	return err
}

// try is TrySend. It also returns the endpoint that the result comes from, if any.
func (r *Route) try(m *Outgoing) (e *Endpoint, err error) {
	for {
		if e = r.to.Load(); e == nil || e.linked.clear.Load() != r.m.lobby.version.Load() {
			if e, err = r.enqueue(m); e == nil {
				return nil, err
			}
		}
		if err = e.send(m); err == nil || !errors.Is(err, errEnded) {
			return e, err
		}
		r.to.CompareAndSwap(e, nil)
	}
}

// Send is like TrySend, but waits for credit, in turn with other senders. If ctx ends first, the error wraps rma.ErrWindowFull and ctx's.
// For a message above this node's own MaxMessage it waits for the connection too, so that it can return the peer's rma.ErrTooLarge.
func (r *Route) Send(ctx context.Context, m *Outgoing) error {
	if uint64(len(m.Payload)) > r.m.cfg.Session.MaxMessage && r.Endpoint() == nil {
		if _, err := r.m.Connect(ctx, r.address); err != nil {
			return err
		}
	}
	return r.send(ctx, m, waitPolicy{})
}

// Post is Send for a caller that may be inside an actor. It waits for at most limit. If the target stalls while awaited reports that a
// peer may be waiting for this node, it accepts the message into the overflow budget, or returns ErrOverflow.
func (r *Route) Post(ctx context.Context, m *Outgoing, limit time.Duration, awaited func() bool) error {
	ctx, done := context.WithTimeout(ctx, limit)
	defer done()
	return r.send(ctx, m, waitPolicy{limit, awaited})
}

func (r *Route) send(ctx context.Context, m *Outgoing, p waitPolicy) error {
	for {
		e, err := r.try(m)
		if err == nil || !errors.Is(err, rma.ErrWindowFull) {
			return err
		}
		if e != nil {
			if err = e.await(ctx, m, p); !errors.Is(err, errEnded) {
				return err
			}
			continue
		}
		select {
		case <-time.After(lobbyPoll):
		case <-ctx.Done():
			return fmt.Errorf("%w: %w", err, ctx.Err())
		}
	}
}
