package endpoint

import (
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/internal/paths"
)

// This file looks for a silent peer in the two situations that the path manager does not cover. The accepting end dials no rails, but
// only it knows its new addresses or that it hears nothing, and a restarted opener may never call again.
// An opener whose first handshake fails has no topology.

// searchInterval is the least time between the starts of two searches. The first starts after half of it.
const searchInterval = 400 * time.Millisecond

func (e *Endpoint) silent() (silent bool) {
	e.look(func() { silent = e.over() == nil && e.s.Silent() })
	return silent
}

// search starts a search if one is called for.
func (a *endpointActor) search(ctx actor.Context) {
	a.e.watchForExit()
	e, self := a.e, ctx.Self()
	if a.searching || !e.silent() {
		return
	}
	e.mu.Lock()
	opener, agreed, failed := e.hs.opener, e.hs.agreed, e.lastFailure != nil
	e.mu.Unlock()
	switch rails := e.records(); {
	case !opener:
		a.searching = true
		e.m.track(func() {
			defer e.root.Send(self, &searched{})
			e.searchOpener()
		})
	case !agreed && failed && len(rails) == 1 && paths.Routed(rails[0].local):
		a.searching = true
		e.m.track(func() {
			result := &searched{}
			defer e.root.Send(self, result)
			if c, err := e.locatePeer(rails[0].remote); err == nil && c.node == e.address && c.dial != rails[0].dial {
				result.found = &c
			} else {
				e.sleepUntil(e.m.now() + searchInterval)
			}
		})
	}
}

// searched moves the first rail to where the peer was found, and searches on if the peer is still silent.
func (a *endpointActor) searched(ctx actor.Context, found *contact) {
	e := a.e
	a.searching = false
	e.mu.Lock()
	move := found != nil && e.hs.opener && !e.hs.agreed && e.over() == nil
	if move {
		e.lastFailure = nil
	}
	e.mu.Unlock()
	if move {
		for _, r := range e.records() {
			a.end(ctx, r.id, errReplaced)
		}
		a.open(ctx, *found)
	}
	if !e.m.closing.Load() {
		a.search(ctx)
	}
}

// sleepUntil reports whether the endpoint still lives at the given time.
func (e *Endpoint) sleepUntil(t time.Duration) bool {
	timer := time.NewTimer(t - e.m.now())
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-e.signals.down:
	case <-e.m.stop:
	}
	return false
}

// locatePeer races every address that is known for the peer or for another of its names.
func (e *Endpoint) locatePeer(alias string) (contact, error) {
	m := e.m
	local := m.cards.current.Load().addresses
	loopback := !slices.ContainsFunc(local, func(a paths.Address) bool { return !paths.IP(a.Bound).IsLoopback() })
	var list []target
	for _, t := range slices.Concat(m.targets(alias), m.targets(e.address)) {
		if !loopback || paths.IP(t.address).IsLoopback() { // a node on loopback reaches nothing else
			list = addTarget(list, target{t.address, e.address})
		}
	}
	return m.locate(m.ctx, hostOf(e.address), list)
}

// searchOpener runs until the opener is heard again or the endpoint ends.
func (e *Endpoint) searchOpener() {
	for asked := e.m.now() - searchInterval/2; e.sleepUntil(asked+searchInterval) && e.silent(); {
		e.whenAdmitted(func() {
			asked = e.m.now()
			c, err := e.locatePeer(e.address)
			if err != nil || !e.recognize(c, asked) {
				return
			}
			var implied uint64
			e.look(func() { implied = e.network.implied })
			if report, _ := e.report(implied); report != nil && e.silent() {
				_, _ = e.sendProbe(e.m.ctx, c.dial, report, 0) // the next round tries again
			}
		})
	}
}
