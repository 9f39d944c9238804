package endpoint

import (
	"time"

	"railyard/endpoint/internal/handshake"
	"railyard/endpoint/internal/locate"
	"railyard/endpoint/railset"
	"railyard/rail"
	"railyard/rail/paths"
	"railyard/rma"
)

// This file searches for the peer of an existing endpoint when none of its rails is responsive. The opener's path manager normally does
// that by redialing; these are the cases that it does not cover.

// searchInterval is the least time between the starts of two searches.
const searchInterval = 400 * time.Millisecond

// silent reports whether the endpoint is live but none of its rails is responsive.
func (e *Endpoint) silent() (silent bool) {
	e.inspect(func() { silent = e.endCause() == nil && e.s.Silent() })
	return silent
}

// Redial ends the backoff of the rails to the node at address, if it has a session in which none of them is responsive.
func (m *Manager) Redial(address string) {
	if e := m.peer(address); e != nil && e.silent() {
		for _, pid := range e.rails.allActors() {
			e.root.Send(pid, &rail.Connect{})
		}
	}
}

// searchOpener runs at the accepting end until the opener responds again or the endpoint ends. That end dials no rails, but the opener
// may not know its new addresses, or that its packets do not arrive, and a restarted opener may never dial again.
func (e *Endpoint) searchOpener() {
	for asked := e.m.now() - searchInterval/2; e.sleepUntil(asked+searchInterval) && e.silent(); {
		e.inTurn(func() {
			asked = e.m.now()
			if !e.silent() { // the turn may have been long in coming
				return
			}
			c, err := e.m.locator.FindNode(e.m.ctx, e.address, e.address)
			if err != nil || !e.recognize(c, asked) {
				return
			}
			// An opener that is shutting down may have said goodbye during the silence. It then refuses the probe.
			if report := e.probeReport(); (report != nil || c.Leaving) && e.silent() {
				_, _ = e.sendProbe(e.m.ctx, c.Dial, report, 0) // the next round tries again
			}
		})
	}
}

// relocate runs at an opener whose first handshake fails, so that it has no list of paths yet. It returns a way to the peer other than
// the one tried, or else reports after a pause whether that one is worth trying again soon.
func (e *Endpoint) relocate(remote string, tried paths.Dial) railset.Searched {
	c, err := e.findPeer(remote)
	found := err == nil && c.Node == e.address
	if found && c.Dial != tried {
		return railset.Searched{Found: &railset.Located{Address: c.Address, Dial: c.Dial}}
	}
	e.sleepUntil(e.m.now() + searchInterval)
	return railset.Searched{Answers: found && !handshake.Incompatible(e.railFailure())}
}

// findPeer looks for the peer at all its addresses, and at alias.
func (e *Endpoint) findPeer(alias string) (c locate.Contact, err error) {
	err = rma.ErrEndpointDown
	e.inTurn(func() { c, err = e.m.locator.FindNode(e.m.ctx, e.address, alias) })
	return c, err
}

// sleepUntil sleeps until the node's clock reads t. It returns false, and early, if the endpoint or the node ends.
func (e *Endpoint) sleepUntil(t time.Duration) bool {
	timer := time.NewTimer(t - e.m.now())
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-e.Done():
	case <-e.m.ctx.Done():
	}
	return false
}
