package endpoint

import (
	"cmp"
	"context"
	"time"

	"railyard/endpoint/flow/outbound"
	"railyard/endpoint/flow/presence"
	"railyard/internal/base/cause"
	"railyard/rma"
)

// This file turns away a caller that has another node to try, if the peer has a session but would keep it waiting.

// Need is what a caller needs of a peer. Each includes those before it.
type Need uint8

const (
	// NeedsProcess is met unless the peer has exited.
	NeedsProcess Need = iota
	// NeedsMemory is met until the peer's last call.
	NeedsMemory
	// NeedsApplication is met once the peer has finished starting.
	NeedsApplication
)

var errDeclining = cause.New("the peer is silent, and turns new connections away, as a process does while it starts",
	rma.ErrNoRoute, rma.ErrEndpointDown)

// CheckAvailable returns an error if ctx is from FailFast, and the peer cannot meet the need. It may wait briefly.
func (p Peer) CheckAvailable(ctx context.Context, need Need) error {
	e := p.e
	if WaiterOf(ctx) != presence.FailFast || ctx.Err() != nil {
		return nil //nolint:nilerr // the operation reports that its context has ended, with its own outcome
	}
	if err := e.checkExit(ctx); err != nil {
		return err
	}
	switch {
	case need != NeedsProcess && e.isClosing():
		return outbound.ErrPeerLeaving
	case need == NeedsApplication && e.outbox.Peer().Starting():
		return e.checkStart(ctx)
	}
	return nil
}

// checkStart returns an error if the peer is still starting. The first callers wait as long as for a check of an exit: a node that has
// just registered with this one is about to say that it is ready.
func (e *Endpoint) checkStart(ctx context.Context) error {
	e.startCheckEnds.CompareAndSwap(0, int64(e.m.now()+e.baseRoundTrip()+exitInterval))
	peer, until := e.outbox.Peer(), time.Duration(e.startCheckEnds.Load())
	err := e.waitUntil(ctx, func(now time.Duration) (bool, time.Duration) { return !peer.Starting() || now >= until, until })
	if peer.Starting() {
		return connectError(errStarting, rma.ErrNoRoute, err)
	}
	return nil
}

// checkExit returns an error if the peer is silent and refuses or declines connections, or ctx ends during that brief check. If the session
// ends meanwhile, it returns once no route leads to it any more.
func (e *Endpoint) checkExit(ctx context.Context) error {
	if !e.silent() { // also after the end, so a subscriber never waits for the announcement that has called it
		return nil
	}
	e.wantRefusalChecks()
	until := e.m.now() + exitInterval
	var exited error
	err := e.waitUntil(ctx, func(now time.Duration) (bool, time.Duration) {
		state := e.peerState().State
		switch {
		case now < e.deadline(presence.FailFast):
		case state == presence.Refusing:
			exited = errExited
		case state == presence.Declining:
			exited = errDeclining
		}
		return state != presence.Silent || now >= until, until
	})
	if e.hasEnded() {
		select {
		case <-e.Done():
		case <-ctx.Done():
		}
	}
	return cmp.Or(err, exited)
}
