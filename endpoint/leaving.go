package endpoint

import (
	"cmp"
	"context"
	"errors"
	"time"

	"railyard/endpoint/flow/outbound"
	"railyard/endpoint/flow/presence"
	"railyard/endpoint/session"
	"railyard/internal/base/cause"
	"railyard/rma"
	"railyard/wire"
)

// This part exchanges the announcements of a node that shuts down (endpoint/flow/outbound/leaving.go and last_call.go).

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

// This part returns the messages that a peer's last call has kept from being delivered to the lobby, for the peer's next process.

// carryOver collects them while the endpoint ends.
//
// Owner: Endpoint.mu. Invariant: the endpoint is not quiet while open is set, so no later session can take newer messages first.
type carryOver struct {
	open     bool
	messages []*outbound.Accepted // in order for each target
}

func (c *carryOver) begin() { c.open = true }

func (c *carryOver) end() { *c = carryOver{} }

// add keeps an undelivered message, and reports whether it has. Requests, replies and system messages end with their session. So do
// messages for an actor that no other process has.
func (c *carryOver) add(m *Manager, a *outbound.Accepted) bool {
	if !c.open || a.System || !outbound.Carriable(a.Target.S) || m.pending(letterOf(a)) != Owed {
		return false
	}
	c.messages = append(c.messages, a)
	return true
}

// keepUndelivered is carryOver.add for a message that the session has given up. Called with the lock held.
func (e *Endpoint) keepUndelivered(f *session.Effect) bool {
	return e.carried.open && !errors.Is(f.Err, rma.ErrOutcomeUnknown) && e.carried.add(e.m, outbound.Reclaim(f.Message, e.address))
}

// returnToLobby passes the collected messages on, and reports those that the lobby does not take.
func (e *Endpoint) returnToLobby(cause error) {
	defer e.inspect(e.carried.end)
	var messages []*outbound.Accepted
	var address string
	e.inspect(func() {
		messages = e.carried.messages
		address = e.outbox.AddressInUse(messages)
	})
	if len(messages) > 0 && address != "" {
		messages = e.m.Route(address).takeBack(messages)
	}
	for _, a := range messages {
		e.m.giveBack(e, a, cause)
	}
}

// takeBack puts messages at the front of the waitlist, and returns those that do not fit.
func (r *Route) takeBack(messages []*outbound.Accepted) []*outbound.Accepted {
	l := r.m.lobby.lock()
	defer r.m.lobby.unlock()
	resolve, rest := l.Return(r.m.now(), r.state, messages)
	if resolve != nil {
		r.m.track(routeOf(resolve).resolve)
	}
	return rest
}

// This part turns away a caller that has another node to try, if the peer has a session but would keep it waiting.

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
