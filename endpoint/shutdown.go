package endpoint

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"railyard/internal/outbound"
	"railyard/internal/presence"
	"railyard/rma"
)

// This file ends an endpoint in an orderly way, so that the peer learns of it at once and not after its outage limit.

// goodbyeTimeout bounds the wait for the peer to close its connections after a goodbye. A peer that receives one does so at once.
const goodbyeTimeout = 500 * time.Millisecond

// shutdownPoll is how often a shutdown checks whether to give up on a peer.
const shutdownPoll = 50 * time.Millisecond

var errStuck = fmt.Errorf("the peer's actors have stopped processing messages: %w", rma.ErrWindowFull)

// AnnounceLeaving implements hostapi.Endpoint.
func (h hostView) AnnounceLeaving() (outstanding bool) {
	h.e.locked(func(now time.Duration) { outstanding = h.e.outbox.AnnounceLeaving(now) })
	return outstanding
}

// AnnounceBlockage implements hostapi.Endpoint.
func (h hostView) AnnounceBlockage() { h.e.locked(h.e.outbox.AnnounceBlockage) }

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
		if e.outbox.Peer().Has(presence.Blocked) {
			e.signals.markPeerBlocked()
		}
	})
	if e.outbox.Peer().Has(presence.Blocked) {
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

// isFlushing reports whether a shutdown has stopped passing the lobby's messages to the endpoint.
func (e *Endpoint) isFlushing() (flushing bool) {
	e.inspect(func() { flushing = e.life.draining() })
	return flushing
}

// awaitFirstRail lets a peer finish the handshake that has opened the session. Without a rail it would get no goodbye.
func (e *Endpoint) awaitFirstRail(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, goodbyeTimeout)
	defer cancel()
	_ = e.waitUntil(ctx, whenever(func() bool { return !e.hs.Agreed() || e.signals.wasUp() || !e.s.Silent() }))
}

// finishWork is the first step of the endpoint's shutdown. It refuses new work, and waits for what the application is owed.
func (e *Endpoint) finishWork(ctx context.Context) error {
	e.withOutbox(e.outbox.Drain)
	e.wantRefusalChecks()
	var reason error
	owed := false
	err := e.waitUntil(ctx, func(now time.Duration) (bool, time.Duration) {
		if !e.outbox.Waiting() {
			e.outbox.Close()
		}
		owed, reason = !e.ops.noneQueued() || e.owes(), nil
		if owed {
			reason = e.givesUp(now)
		}
		return !owed || reason != nil, now + shutdownPoll
	})
	e.inspect(func() {
		e.outbox.Close()
		err = cmp.Or(err, reason)
		if err == nil && owed && !e.signals.saidGoodbye() && e.peerState().State != presence.Left {
			err = e.endCause()
		}
		if err != nil {
			e.life.abandon()
		}
	})
	if err != nil {
		return fmt.Errorf("shutdown with traffic still in flight to %s: %w", e.address, err)
	}
	return nil
}

// givesUp returns why a shutdown should stop waiting for a session that lives, or nil. Called with the lock held.
func (e *Endpoint) givesUp(now time.Duration) error {
	if now >= e.deadline(presence.Shutdown) {
		return errExited
	}
	if e.s.Silent() {
		return nil
	}
	wait := time.Duration(0)
	if host := e.m.cfg.governor(); host != nil {
		wait = host.ShutdownWait()
	}
	if e.outbox.Waiting() && now >= e.outbox.GivesUpAt(now, wait) && !e.owesUnconfirmed() {
		return errStuck
	}
	return nil
}

// leave is the second step. It lets a peer that responds finish its gets and confirm the rest, says goodbye, and ends the endpoint. Its
// error includes the session's panic, if there was one.
func (e *Endpoint) leave(ctx context.Context) error {
	e.locked(func(time.Duration) { e.s.Leave() })
	cutOff := e.finishGets(ctx)
	if cutOff != nil {
		e.inspect(e.life.abandon)
	}
	_ = e.waitUntil(ctx, whenever(func() bool { // the application is owed none of this
		return e.life.abandoned || !e.s.Open() || e.s.Silent() || e.outbox.OnlyAnnounced()
	}))
	if !e.hasEnded() {
		e.sayGoodbye()
	}
	e.end(rma.ErrShutdown)
	<-e.Done() // after a panic, end does nothing, and the cleanup ends the endpoint
	e.mu.Lock()
	defer e.mu.Unlock()
	return join(cutOff, e.life.bug)
}

var errReaderStalled = errors.New("the reader has made no progress for Config.OutageLimit")

// finishGets waits for the peer's gets that the session has begun to answer. A reader that is silent is not waited for, and causes no
// error: the get is its work, and it learns of the failure itself.
func (e *Endpoint) finishGets(ctx context.Context) error {
	var acked uint64
	var stalled error
	movedAt := e.m.now()
	err := e.waitUntil(ctx, func(now time.Duration) (bool, time.Duration) {
		if e.s.Silent() || e.s.Sizes().Serving == 0 {
			return true, 0
		}
		if total := e.ackedBytes(); total != acked {
			acked, movedAt = total, now
		}
		deadline := movedAt + e.m.cfg.OutageLimit
		if now >= deadline {
			stalled = errReaderStalled
		}
		return stalled != nil, deadline
	})
	if err := cmp.Or(err, stalled); err != nil {
		return fmt.Errorf("shutdown with an unfinished get of %s: %w", e.address, err)
	}
	return nil
}

// ackedBytes returns how much the peer has acknowledged on the present connections. Called with the lock held.
func (e *Endpoint) ackedBytes() (total uint64) {
	for _, l := range e.links.allAttached() {
		total += l.g.Vitals().AckedBytes
	}
	return total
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
