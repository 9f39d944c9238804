package endpoint

import (
	"context"
	"errors"
	"fmt"
	"time"

	"railyard/internal/outbound"
	"railyard/rma"
)

// This file ends an endpoint in an orderly way, so that the peer learns of it at once and not after its outage limit.

// goodbyeTimeout bounds the wait for the peer to close its connections after a goodbye. A peer that receives one does so at once.
const goodbyeTimeout = 500 * time.Millisecond

// The reasons why Shutdown gives up on a peer before its context ends.
var (
	errUnresponsive = errors.New("the peer is not responding")
	errStalled      = fmt.Errorf("the peer's actors have stopped processing messages: %w", rma.ErrWindowFull)
)

// AnnounceLeaving implements hostapi.Endpoint.
func (h hostView) AnnounceLeaving() (outstanding bool) {
	h.e.locked(func(now time.Duration) { outstanding = h.e.outbox.AnnounceLeaving(now) })
	return outstanding
}

// AnnounceBlockage implements hostapi.Endpoint.
func (h hostView) AnnounceBlockage() { h.e.locked(h.e.outbox.AnnounceBlockage) }

// Leaving implements hostapi.Endpoint.
func (h hostView) Leaving() (leaving, blocked bool) {
	return h.e.outbox.PeerLeaving(), h.e.outbox.PeerBlocked()
}

// giveUpDeferred fails the requests that wait for the peer's next process.
func (e *Endpoint) giveUpDeferred() {
	unsent := e.m.lobby.lock().GiveUpDeferred(e.outbox)
	e.m.lobby.unlock()
	for _, a := range unsent {
		e.m.leftLobby(a, outbound.ErrPeerLeaving)
	}
}

// receiveLeaving handles a message to outbound.LeavingTarget. It confirms an announcement once the host expects no more replies.
func (e *Endpoint) receiveLeaving(payload []byte) {
	host, announced := e.m.cfg.governor(), false
	e.withOutbox(func(now time.Duration) {
		announced = e.outbox.HandleLeaving(now, payload, host != nil && host.Serves())
	})
	if e.outbox.PeerBlocked() {
		e.m.track(e.giveUpDeferred)
	}
	if !announced || host == nil {
		return
	}
	e.m.track(func() {
		if host.ForwardsTo(e) { // only the peer knows when those requests end, so it must have them all
			_ = e.Flush(e.m.ctx) // it fails only with the session
		}
		for host.WaitsOn(e) {
			if !e.sleepUntil(e.m.now() + departurePoll) {
				return
			}
		}
		e.locked(e.outbox.ConfirmLeaving)
	})
}

// leave is the endpoint's part in the node's shutdown. It finishes the accepted work, says goodbye, and ends the endpoint.
func (e *Endpoint) leave(ctx context.Context) error {
	err := e.finishWork(ctx)
	if err != nil {
		err = fmt.Errorf("shutdown with traffic still in flight to %s: %w", e.address, err)
	}
	e.sayGoodbye()
	e.end(rma.ErrShutdown)
	<-e.Done() // after a panic, end does nothing, and the cleanup ends the endpoint
	e.mu.Lock()
	defer e.mu.Unlock()
	return join(err, e.life.bug)
}

// finishWork refuses new work, and waits for the accepted work in the order of the stages that it passes through: the actor's mailbox,
// the outbox, and the session.
func (e *Endpoint) finishWork(ctx context.Context) error {
	e.withOutbox(func(now time.Duration) {
		e.life.drain()
		e.outbox.Drain(now)
	})
	err := e.waitUntil(ctx, whenever(func() bool { return e.ops.noneQueued() }))
	if err == nil {
		err = e.waitWhileResponsive(ctx, e.outboxEmptyOrStalled)
	}
	e.locked(func(time.Duration) {
		e.s.Leave()
		if err == nil && e.outbox.Waiting() && !e.life.ended() {
			err = errStalled
		}
	})
	if err != nil {
		return err
	}
	return e.waitWhileResponsive(ctx, whenever(func() bool { return !e.s.Open() || e.outbox.OnlyAnnounced() }))
}

// outboxEmptyOrStalled is the condition that no message waits for credit, or that the peer's actors have stalled.
func (e *Endpoint) outboxEmptyOrStalled(now time.Duration) (bool, time.Duration) {
	wait := e.m.cfg.OutageLimit
	if host := e.m.cfg.governor(); host != nil {
		wait = host.ShutdownWait()
	}
	stalledAt := e.outbox.GivesUpAt(wait, e.m.cfg.OutageLimit)
	return !e.outbox.Waiting() || now >= stalledAt, stalledAt
}

// waitWhileResponsive is waitUntil, but gives up once the peer has been silent for the time that Manager.Shutdown documents.
func (e *Endpoint) waitWhileResponsive(ctx context.Context, test condition) error {
	patience := e.m.cfg.Health.WithDefaults().Ceiling
	if deadline, limited := ctx.Deadline(); limited {
		patience = max(patience, time.Until(deadline)/4)
	}
	var giveUpAt time.Duration // 0 while the peer responds
	gaveUp := false
	err := e.waitUntil(ctx, func(now time.Duration) (bool, time.Duration) {
		met, recheckAt := test(now)
		if met || !e.s.Silent() {
			giveUpAt = 0
			return met, recheckAt
		}
		if giveUpAt == 0 {
			giveUpAt = now + patience
		}
		if recheckAt == 0 || giveUpAt < recheckAt {
			recheckAt = giveUpAt
		}
		gaveUp = now >= giveUpAt
		return gaveUp, recheckAt
	})
	if gaveUp {
		return fmt.Errorf("%w (waited for %s)", errUnresponsive, patience)
	}
	return err
}

// depart ends the endpoint for a local reason other than shutdown, without finishing its work. New work is refused at once, and the peer
// gets a goodbye before the rails close. It does not block. If afterwards is not nil, it is called when the endpoint has ended.
func (e *Endpoint) depart(cause error, afterwards func()) {
	e.mu.Lock()
	first := e.life.part(cause)
	if first {
		e.outbox.Stop(cause)
		e.m.peers.retire(e.m.now(), e)
	}
	e.mu.Unlock()
	e.m.track(func() {
		if first {
			e.sayGoodbye()
			e.end(cause)
		}
		<-e.Done()
		if afterwards != nil {
			afterwards()
		}
	})
}

// sayGoodbye sends a goodbye on every rail, including any whose handshake has just finished, and waits for the peer to close them.
func (e *Endpoint) sayGoodbye() {
	e.signals.markGoodbye()
	e.locked(func(now time.Duration) { e.s.SayGoodbye(now) })
	e.awaitHangUp(func() bool { return e.s.Silent() && !e.links.anyPending() })
}

// awaitHangUp waits for at most goodbyeTimeout until hungUp holds. A timeout is no error: the goodbye is a courtesy, and a peer that
// misses it ends its endpoint after its outage limit.
func (e *Endpoint) awaitHangUp(hungUp func() bool) {
	ctx, cancel := context.WithTimeout(context.Background(), goodbyeTimeout)
	defer cancel()
	_ = e.waitUntil(ctx, whenever(hungUp))
}
