package actors

import (
	"context"

	"railyard/actors/internal/request"
	"railyard/endpoint"
	"railyard/internal/protoactor"
)

// This file wakes those who wait for the node's own requests to end: a peer that is leaving, and the node's shutdown.

// watch has changed called whenever a request changes or ends. A future that times out does not tell the table.
func (q *requests) watch(r *request.Request, changed func()) {
	r.Watch(changed)
	if f, ok := r.Waiter().(*future); ok {
		if p, waits := q.node.system.ProcessRegistry.GetLocal(f.id); waits {
			protoactor.AfterFuture(p, changed)
		}
	}
}

// WatchRequests implements endpoint.Host.
func (h host) WatchRequests(changed func()) {
	q := h.node.requests
	for _, r := range q.table.Remote() {
		q.watch(r, changed)
	}
}

// AwaitReplies implements endpoint.Host.
func (h host) AwaitReplies(ctx context.Context, e *endpoint.Endpoint) {
	q, changed := h.node.requests, make(chan struct{}, 1)
	wake := func() {
		select {
		case changed <- struct{}{}:
		default:
		}
	}
	for open := q.table.At(e); len(open) > 0; open = q.table.At(e) {
		for _, r := range open {
			q.watch(r, wake)
			for q.table.IsAt(r, e) {
				select {
				case <-changed:
				case <-ctx.Done():
					return
				}
			}
		}
	}
}
