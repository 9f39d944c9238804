package endpoint

import (
	"context"
	"slices"
	"time"

	"railyard/internal/outbound"
	"railyard/internal/protoactor"
)

// This file counts the goroutines that wait for a peer. An actor that does is not stuck, and its node tells those who send to it so
// (internal/outbound/blocked.go).

// WaitsForPeer implements hostapi.Manager.
func (v managerView) WaitsForPeer() bool {
	return v.m.waiting.Load() > 0 || slices.ContainsFunc(v.m.all(), func(e *Endpoint) (blocks bool) {
		e.inspect(func() { blocks = e.outbox.Blocks() })
		return blocks
	})
}

// actorWaits counts a wait for a connection or a next process, until done is called. It counts only if the caller runs an actor: a
// goroutine that keeps calling a dead peer would otherwise hide a hung actor for good.
func (m *Manager) actorWaits() (done func()) {
	if !protoactor.InActor() {
		return func() {}
	}
	m.waiting.Add(1)
	return func() { m.waiting.Add(-1) }
}

// pauseUntil delays a sender that is ahead of the rails. Its message has been taken, so the end of ctx is no error.
func (m *Manager) pauseUntil(ctx context.Context, caughtUp <-chan struct{}) {
	m.waiting.Add(1)
	defer m.waiting.Add(-1)
	limit := time.NewTimer(outbound.MaxPause)
	defer limit.Stop()
	select {
	case <-caughtUp:
	case <-limit.C:
	case <-ctx.Done():
	}
}
