package actors

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"railyard/internal/hostapi"
	"railyard/internal/outbound"
)

type failFastKey struct{}

// FailFast returns a context for a caller that has another node to try. Its [Node.Ask], [Node.Send] and spawns do not wait for the next
// process of a node that is shutting down, but fail at once as not run.
func FailFast(ctx context.Context) context.Context {
	return context.WithValue(ctx, failFastKey{}, true)
}

// sendAcrossRestart waits for credit and sends. A request to a leaving node waits for its next process here, where it can be taken back.
// If this node is leaving too, it does not wait: each drain could be waiting for the other.
func (p *process) sendAcrossRestart(ctx context.Context, o *outgoing) error {
	for n := p.peer.node; ; {
		err := p.peer.route.Send(ctx, &o.Outgoing)
		if err == nil || !errors.Is(err, outbound.ErrPeerLeaving) || ctx.Value(failFastKey{}) != nil || n.ending.begun.Load() {
			return err
		}
		if e := p.peer.route.Endpoint(); e != nil && hostapi.Of(e).Leaving() {
			select {
			case <-e.Done():
			case <-ctx.Done():
				return fmt.Errorf("%w: %w", err, ctx.Err())
			}
		}
		if _, err := n.Connect(ctx, p.peer.address); err != nil {
			return err
		}
	}
}

// settled follows a message to p. If p stands for another node's request, that is no longer open here.
func (p *process) settled(answered bool) {
	if n := p.peer.node; isFuture(p.id) {
		if answered && n.ending.begun.Load() {
			n.ending.answered.Add(1)
		}
		n.requests.forwarded.remove(requestID{p.peer.address, p.id})
	}
}

// forwardedRequests are the open requests that have reached this node through another, each with its deadline. Shutdown waits for them:
// the forwarder does not see their replies, and the caller may have no session here.
//
// Invariant: it holds at most twice as many entries as were open at the last sweep, or minForwarded.
type forwardedRequests struct {
	used    atomic.Bool // spares the replies of most nodes the lock
	mu      sync.Mutex
	open    map[requestID]time.Time
	sweepAt int
}

type requestID struct{ address, id string }

const minForwarded = 256

func (t *forwardedRequests) add(id requestID, deadline time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.used.Swap(true) {
		t.open = make(map[requestID]time.Time)
	}
	if t.open[id] = deadline; len(t.open) > max(t.sweepAt, minForwarded) {
		t.sweep()
	}
}

func (t *forwardedRequests) remove(id requestID) {
	if t.used.Load() {
		t.mu.Lock()
		defer t.mu.Unlock()
		delete(t.open, id)
	}
}

// count returns how many of the callers may still be waiting.
func (t *forwardedRequests) count() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.sweep()
	return len(t.open)
}

func (t *forwardedRequests) sweep() {
	now := time.Now()
	maps.DeleteFunc(t.open, func(_ requestID, deadline time.Time) bool { return now.After(deadline) })
	t.sweepAt = 2 * len(t.open)
}
