package actors

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"railyard/actors/internal/request"
	"railyard/endpoint"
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
		if e := p.peer.route.Endpoint(); e != nil {
			if err := awaitEnd(ctx, e); err != nil {
				return err
			}
		}
		if _, err := n.Connect(ctx, p.peer.address); err != nil {
			return err
		}
	}
}

// blockagePoll is how often a request that waits for a leaving node checks whether that is waiting for this one.
const blockagePoll = 100 * time.Millisecond

// awaitEnd waits for the end of a session whose peer is leaving.
func awaitEnd(ctx context.Context, e *endpoint.Endpoint) error {
	for {
		if leaving, blocked := hostapi.Of(e).Leaving(); blocked {
			return outbound.ErrPeerLeaving
		} else if !leaving {
			return nil
		}
		select {
		case <-e.Done():
			return nil
		case <-time.After(blockagePoll):
		case <-ctx.Done():
			return fmt.Errorf("%w: %w", outbound.ErrPeerLeaving, ctx.Err())
		}
	}
}

// blockages notices a drain that waits for one of this node's own requests. That may have led to a call back to this node, through any
// number of others, which is waiting for the next process.
type blockages struct {
	checkedAt time.Time
	open      map[*request.Request]bool // this node's requests at that time
}

// check notifies all peers if one request has been open for all of a period in which the drain has made no progress.
func (b *blockages) check(n *Node, moved time.Time, period time.Duration) {
	if time.Since(b.checkedAt) < period {
		return
	}
	blocked, open := false, make(map[*request.Request]bool)
	for _, r := range n.requests.table.Remote() {
		open[r], blocked = true, blocked || b.open[r]
	}
	if blocked && !moved.After(b.checkedAt) {
		for _, e := range n.manager().Endpoints() {
			hostapi.Of(e).AnnounceBlockage()
		}
	}
	b.checkedAt, b.open = time.Now(), open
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
