package endpoint

import (
	"context"
	"time"

	"railyard/endpoint/flow/outbound"
	"railyard/endpoint/flow/presence"
	"railyard/wire"
)

// This file exchanges the announcements of a node that shuts down (endpoint/flow/outbound/leaving.go and last_call.go).

// AnnounceLeaving asks the peer to send no more requests, and reports whether it may still wait for a reply. It may be repeated.
func (p Peer) AnnounceLeaving() (outstanding bool) {
	p.e.locked(func(now time.Duration) { outstanding = p.e.outbox.AnnounceLeaving(now) })
	return outstanding
}

// AnnounceBlockage tells the peer that its requests must not wait for this node's next process.
func (p Peer) AnnounceBlockage() { p.e.locked(p.e.outbox.AnnounceBlockage) }

// giveUpDeferred fails the requests that wait for the peer's next process.
func (e *Endpoint) giveUpDeferred() {
	unsent := e.m.lobby.lock().GiveUpDeferred(e.outbox)
	e.m.lobby.unlock()
	for _, a := range unsent {
		e.m.leftLobby(a, outbound.ErrPeerLeaving)
	}
}

// receiveStep handles a wire.ControlLeaving. It confirms an announcement once the host expects no more replies.
func (e *Endpoint) receiveStep(step wire.Step) {
	announced, finishing := false, false
	e.withOutbox(func(now time.Duration) {
		e.outbox.HandleStart(step)
		finishing = e.outbox.HandleLastCall(now, step)
		announced = e.outbox.HandleLeaving(now, step, e.m.cfg.Host.Serves())
		if e.outbox.Peer().Has(presence.Blocked) {
			e.signals.markPeerBlocked()
		}
	})
	if e.outbox.Peer().Has(presence.Blocked) {
		e.m.track(e.giveUpDeferred)
	}
	if finishing {
		e.m.track(e.reportFinished)
	}
	if !announced {
		return
	}
	e.m.track(func() {
		if e.m.cfg.Host.ForwardsTo(e) { // only the peer knows when those requests end, so it must have them all
			_ = e.Flush(e.m.ctx) // it fails only with the session
		}
		e.awaitReplies(whenever(func() bool { return false }))
		e.locked(e.outbox.ConfirmLeaving) // it does nothing if the session has ended
	})
}

// reportFinished answers the peer's last call once this node's transfers have ended.
func (e *Endpoint) reportFinished() {
	_ = e.waitUntil(e.m.ctx, whenever(func() bool { return !e.s.Finishing() })) // the node ends after its sessions
	e.locked(e.outbox.ReportFinished)
}

// awaitReplies waits until the host expects no reply from the peer, the session ends, or another condition is met.
func (e *Endpoint) awaitReplies(other condition) {
	ctx, cancel := context.WithCancel(e.m.ctx)
	defer cancel()
	e.m.track(func() {
		e.m.cfg.Host.AwaitReplies(ctx, e)
		cancel()
	})
	_ = e.waitUntil(ctx, other) // the error only says that the replies came first
}
