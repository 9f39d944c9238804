package endpoint

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"railyard/endpoint/session"
	"railyard/rma"
	"railyard/wire"
)

// ErrOverflow means that a message found neither credit nor space in its node's overflow budget. It wraps rma.ErrWindowFull.
var ErrOverflow = fmt.Errorf("the node's overflow budget is used up (Config.MaxOverflow): %w", rma.ErrWindowFull)

// DefaultMaxOverflow is the default of Config.MaxOverflow, in bytes.
const DefaultMaxOverflow = 256 << 20

const (
	// entryOverhead approximates the memory of a queued message beyond its cost in the window.
	entryOverhead = 256
	// stallAfter is how long a target must make no progress before a sender suspects a wait cycle.
	stallAfter = 250 * time.Millisecond
)

// overflow counts the bytes of the messages that a node has accepted beyond its peers' windows.
type overflow struct{ used atomic.Uint64 }

func (o *overflow) release(m *Outgoing) {
	o.used.Add(-m.budgeted)
	m.budgeted = 0
}

// Overflow returns how many bytes of Config.MaxOverflow are in use.
func (m *Manager) Overflow() uint64 { return m.overflow.used.Load() }

// keep returns a copy of the message that outlives its sender's call.
func (m *Outgoing) keep(address string) *Outgoing {
	kept := *m
	kept.Address, kept.Headers = address, bytes.Clone(m.Headers)
	if !m.Lent || len(m.Payload) <= wire.MaxInline {
		kept.Payload = bytes.Clone(m.Payload)
	}
	return &kept
}

// keepInOverflow is keep, charged to the overflow budget.
func (m *Manager) keepInOverflow(o *Outgoing, address string) (*Outgoing, error) {
	size := cost(o) + entryOverhead
	for {
		used := m.overflow.used.Load()
		if used+size > m.cfg.MaxOverflow {
			return nil, fmt.Errorf("message of %d bytes to %s/%s: %w", len(o.Payload), address, o.Target.S, ErrOverflow)
		}
		if m.overflow.used.CompareAndSwap(used, used+size) {
			kept := o.keep(address)
			kept.budgeted = size
			return kept, nil
		}
	}
}

// waitPolicy says when a waiting sender moves its message to the overflow budget. With the zero value it never does.
type waitPolicy struct {
	limit   time.Duration
	awaited func() bool
}

// await queues a message and waits for its turn.
func (e *Endpoint) await(ctx context.Context, m *Outgoing, p waitPolicy) error {
	w := &entry{target: m.Target, cost: cost(m), message: m, result: make(chan error, 1)}
	result, full := w.result, errBroken
	e.locked(func(now time.Duration) {
		if e.over() != nil {
			full = errEnded
		} else if full = e.admit(now, m, session.Ticket{}); errors.Is(full, rma.ErrWindowFull) {
			e.push(w)
		}
	})
	if !errors.Is(full, rma.ErrWindowFull) {
		return full
	}
	for {
		var review <-chan time.Time
		expired := ctx.Err()
		if p.awaited != nil {
			e.breakCycle(w, p, expired != nil)
		}
		if expired != nil {
			e.locked(func(now time.Duration) { e.withdraw(now, w, fmt.Errorf("%w: %w", full, expired)) })
			return <-result
		}
		if p.awaited != nil && len(result) == 0 {
			review = time.After(stallAfter / 4)
		}
		select {
		case err := <-result:
			return err
		case <-review:
		case <-ctx.Done():
		}
	}
}

// withdraw ends a sender's wait with err, unless it has ended. Called with the lock held.
func (e *Endpoint) withdraw(now time.Duration, w *entry, err error) {
	if w.place == nil || w.result == nil {
		return
	}
	if w.result <- err; e.remove(w) {
		e.serve(now)
	}
}

// breakCycle releases a sender that may be part of a wait cycle: its target has stalled, and some peer waits for this node. The message
// keeps its place and is charged to the overflow budget. Without budget, it fails once the target has stalled for the sender's limit.
func (e *Endpoint) breakCycle(w *entry, p waitPolicy, expired bool) {
	var stalled time.Duration
	var overflowing bool
	e.look(func() {
		if w.place != nil {
			q := e.outbox.queues[w.target.S]
			stalled, overflowing = e.m.now()-q.moved, q.overflowing
		}
	})
	if stalled < stallAfter && !expired || !overflowing && !p.awaited() {
		return
	}
	e.locked(func(now time.Duration) {
		if w.place == nil || e.life.refusal() != nil {
			return
		}
		kept, err := e.m.keepInOverflow(w.message, e.address)
		if err != nil {
			if expired || stalled >= p.limit {
				e.withdraw(now, w, err)
			}
			return
		}
		kept.Receipt.sign(e)
		e.outbox.queues[w.target.S].overflowing = true
		w.result <- nil
		w.message, w.result, w.ticket = kept, nil, e.s.TakeTicket()
	})
}
