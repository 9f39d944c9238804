package endpoint

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"railyard/endpoint/internal/dialgate"
	"railyard/endpoint/internal/locate"
	"railyard/internal/hostapi"
	"railyard/internal/outbound"
	"railyard/internal/presence"
	"railyard/internal/railset"
	"railyard/internal/shutdown"
	"railyard/rma"
)

// ErrOwnAddress means that an address is one of the node's own names. It wraps rma.ErrNoRoute.
var ErrOwnAddress = fmt.Errorf("the address leads back to this node: %w", rma.ErrNoRoute)

// Connect returns the endpoint to the node at address, which may be any of that node's. It waits until a rail is up and the endpoint has
// taken over the messages that were sent to that address earlier, so that a Flush covers them.
func (m *Manager) Connect(ctx context.Context, address string) (*Endpoint, error) {
	r := m.Route(address)
	e, err := (&connector{Route: r}).run(ctx)
	if err != nil {
		return nil, err
	}
	ctx, done := context.WithTimeout(ctx, m.cfg.OutageLimit)
	defer done()
	r.awaitHandOver(ctx, e)
	return e, nil
}

// ConnectAny is Connect for several addresses of one node, in any order. It races them, and records them as that node's.
func (m *Manager) ConnectAny(ctx context.Context, addresses ...string) (*Endpoint, error) {
	if err := m.checkPeer(addresses); err != nil {
		return nil, err
	}
	e, err := locate.RaceAddresses(ctx, addresses, m.Connect)
	if err != nil {
		return nil, err
	}
	m.book.Give(e.address, addresses)
	e.tellRails(railset.Resurvey{}) // the new addresses may allow more rails
	return e, nil
}

// connectBacklog connects on behalf of the messages that wait on the route. If it fails, attempt identifies its last attempt, so that
// the caller can give up on only those messages that were sent before it.
func (r *Route) connectBacklog() (e *Endpoint, attempt uint64, err error) {
	c := &connector{Route: r, resolver: true}
	if e, err = c.run(r.m.ctx); err != nil && (c.found.Load() != nil || !c.awaitsRestart()) {
		c.warn(err)
	}
	return e, c.attempt, err
}

// connector connects a route, retrying until it succeeds, its context ends, or Config.OutageLimit has passed since its first attempt.
// The time in which a process that has said goodbye is still running does not count, since the next one cannot start before it exits.
type connector struct {
	*Route
	resolver    bool          // it runs for the route's backlog, not for a caller of Connect
	attempt     uint64        // identifies the latest attempt; see Route.beginAttempt
	seen        sighting      // of the latest attempt
	leave       func()        // ends the turn at the gate that the next attempt already has, or nil
	lookedAgain bool          // see confirm
	goodbyeAt   time.Duration // see outbound.Absence; a copy, because another search may end the absence
	backoff     locate.Backoff
	found       atomic.Pointer[Endpoint] // the endpoint whose first rail is awaited, for the warning
}

// run returns the route's endpoint once a rail is up. It starts over if the peer restarts, or loses the address, before that.
func (c *connector) run(ctx context.Context) (*Endpoint, error) {
	if e := c.Endpoint(); e != nil {
		return e, nil
	}
	if err := c.awaitTurn(ctx, dialgate.Urgent); err != nil {
		c.attempt, _ = c.beginAttempt()
		return nil, fmt.Errorf("connecting to %s: %w", c.address, join(rma.ErrNoRoute, err))
	}
	defer c.endTurn()
	defer time.AfterFunc(warnAfter, func() { c.warn(c.cause(nil)) }).Stop()
	defer time.AfterFunc(warnSilent, func() { c.warn(c.cause(errNoAnswer)) }).Stop()
	began := c.m.now()
	for deadline := began + c.m.cfg.OutageLimit; ; {
		e, err := c.connectBy(ctx, deadline)
		if err == nil || ctx.Err() != nil || c.m.now() < deadline {
			return e, err
		}
		deadline = c.goodbyeAt + c.m.cfg.OutageLimit
		if c.m.now() >= deadline {
			c.missed(began, outbound.Unanswered)
			c.warn(err)
			return nil, err
		}
	}
}

func (c *connector) connectBy(ctx context.Context, deadline time.Duration) (*Endpoint, error) {
	ctx, done := context.WithTimeout(ctx, deadline-c.m.now())
	defer done()
	if c.resolver {
		return c.connectWhenAdmitted(ctx)
	}
	return c.connect(ctx)
}

// maxLimitPause bounds the pause between attempts at a peer that has reached its MaxPeers. The first is limitPause.
const maxLimitPause = 2 * time.Second

// connectWhenAdmitted repeats connect while the peer is at its MaxPeers. A caller of Connect can decide for itself whether to retry, but
// messages that have been accepted would be lost.
func (c *connector) connectWhenAdmitted(ctx context.Context) (*Endpoint, error) {
	var refusal error
	for pause := limitPause; ; pause = min(2*pause, maxLimitPause) {
		e, err := c.connect(ctx)
		switch {
		case err != nil && ctx.Err() != nil:
			return nil, cmp.Or(refusal, err)
		case !errors.Is(err, rma.ErrLimit) || !errors.Is(err, rma.ErrNoRoute): // this node's own limit is no ErrNoRoute
			return e, err
		}
		refusal = err
		c.warn(refusal)
		select {
		case <-time.After(pause):
		case <-c.retry:
		case <-ctx.Done():
			return nil, refusal
		}
	}
}

// connect finds the node, and waits for its first rail.
func (c *connector) connect(ctx context.Context) (*Endpoint, error) {
	for {
		e, err := c.find(ctx)
		if err != nil {
			return nil, err
		}
		c.found.Store(e)
		err = e.waitUp(ctx)
		switch {
		case err == nil && c.resolver && e.isFlushing():
			if err := c.awaitNextSession(ctx, e); err != nil {
				return nil, err
			}
		case err == nil:
			if c.confirm(ctx, e) && c.link(e, c.seen) {
				return e, nil
			}
		case ctx.Err() != nil:
			return nil, err
		case e.peerHasLeft(): // it is shutting down, so the search goes on for its next process
			c.found.Store(nil)
			select {
			case <-time.After(retryPause):
			case <-ctx.Done():
				return nil, fmt.Errorf("connecting to %s: %w", c.address, join(rma.ErrNoRoute, ctx.Err(), errStillLeaving))
			}
		case !errors.Is(err, rma.ErrPeerRestarted):
			return nil, err
		}
	}
}

// awaitTurn waits until the gate admits an attempt, or the peer has connected by itself. It does nothing if the connector has its turn.
func (c *connector) awaitTurn(ctx context.Context, class dialgate.Class) (err error) {
	if c.leave == nil {
		c.leave, err = c.m.gate.Enter(ctx, dialgate.Request{Class: class, Peer: c.address, Heard: time.Now(), Moot: func() bool {
			return c.address == c.m.address || c.m.peer(c.address) != nil
		}})
	}
	return err
}

func (c *connector) endTurn() {
	if c.leave != nil {
		c.leave()
		c.leave = nil
	}
}

// confirm reports whether the route may be linked to the node that was found. An address that falls silent at this very moment may be
// moving, so it is looked up again, but only once.
func (c *connector) confirm(ctx context.Context, e *Endpoint) bool {
	if c.address == e.address || e.announceAlias(ctx, c.seen.contact) || c.lookedAgain || ctx.Err() != nil {
		return true
	}
	c.lookedAgain = true
	return false
}

// find returns an endpoint to the node at the address, whose first rail may not be up yet.
func (c *connector) find(ctx context.Context) (e *Endpoint, err error) {
	m := c.m
	var hurry <-chan struct{}
	if c.resolver {
		hurry = c.retry
	}
	class, kind := dialgate.Urgent, hostapi.WaiterOf(ctx)
	finished := c.backoff.Retry(ctx, hurry, func() (final bool, _ error) {
		defer c.endTurn()
		if seen := m.absence(c.address); seen.StillLeaving(m.now()) && c.outwaits(ctx, seen) { // many calls must not each dial it
			c.goodbyeAt = seen.GoodbyeAt
			return false, errStillLeaving
		}
		if err = c.awaitTurn(ctx, class); err != nil {
			return false, err
		}
		inShutdown := m.phase.Reached(shutdown.Flushing) // it allows at least one attempt that starts after it has begun
		began := m.now()
		e, final, err = c.try(ctx)
		class = dialgate.AfterFailure(m.now() - began)
		var seen outbound.Absence
		if !final && ctx.Err() == nil { // an attempt that was cut short shows nothing
			seen = c.missed(began, missOf(err))
			c.goodbyeAt = max(c.goodbyeAt, seen.GoodbyeAt)
		}
		switch {
		case final:
		case m.phase.Reached(shutdown.Closing), inShutdown && (!c.resolver || !c.worthWaiting()):
			final, err = true, fmt.Errorf("connecting to %s: %w", c.address, join(rma.ErrShutdown, err))
		case seen.SaidGoodbye() && hostapi.IsFor(ctx, seen.Process), kind == presence.FailFast && isRefusal(err):
			final, err = true, fmt.Errorf("connecting to %s: %w", c.address, join(rma.ErrNoRoute, err))
		default:
			m.log.Debug("no node found yet", zap.String("address", c.address), zap.Error(err))
		}
		return final, err
	})
	if !finished {
		return nil, fmt.Errorf("no response from %s: %w", c.address, join(rma.ErrNoRoute, ctx.Err(), c.backoff.Cause()))
	}
	return e, err
}

// outwaits reports whether a caller waits for the successor of a process that has said goodbye.
func (c *connector) outwaits(ctx context.Context, seen outbound.Absence) bool {
	patient := hostapi.WaiterOf(ctx) == presence.Call && !c.m.cfg.EndOnRefusal
	return patient && !c.resolver && !hostapi.IsFor(ctx, seen.Process)
}

// try makes one attempt to find the node. If final is false, the failure may be temporary.
func (c *connector) try(ctx context.Context) (e *Endpoint, final bool, err error) {
	m := c.m
	var known string
	c.attempt, known = c.beginAttempt()
	c.seen = sighting{asked: m.now()}
	if c.address == m.address || known == m.address {
		return nil, true, fmt.Errorf("%s: %w", c.address, ErrOwnAddress)
	}
	e = cmp.Or(c.live(), m.peer(c.address))
	if e != nil {
		return e, true, nil
	}
	found, err := m.identify(ctx, c.address)
	if err == nil && found.Leaving && (managerView{m}).SaidGoodbye(found.Node, found.Incarnation) {
		err = errStillLeaving
	}
	c.seen.contact = found
	c.endTurn()
	if err == nil && (found.Node != m.address || found.Incarnation == m.incarnation) {
		c.identified(found.Node)
	} else if c.resolver {
		c.attemptFailed(c.attempt)
	}
	if err == nil && found.Incarnation == m.incarnation {
		return nil, true, fmt.Errorf("%s: %w", c.address, ErrOwnAddress)
	}
	if err == nil {
		e, err = m.ensurePeer(ctx, found)
		return e, true, err
	}
	// The address is dead, but the node that last had it may be connected at another one.
	e = m.peer(known)
	if e != nil && !e.hasLost(c.address) {
		return e, true, nil
	}
	if m.cfg.EndOnRefusal && isRefusal(err) {
		return nil, true, fmt.Errorf("connecting to %s (Config.EndOnRefusal): %w", c.address, join(rma.ErrNoRoute, err))
	}
	return nil, false, err
}
