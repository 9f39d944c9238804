package endpoint

import (
	"slices"
	"time"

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
	local := m.nics.Snapshot().Addresses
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
			if report := e.probeReport(); report != nil && e.silent() {
				_, _ = e.sendProbe(e.m.ctx, c.dial, report, 0) // the next round tries again
			}
		})
	}
}

// relocate looks for a peer whose first handshake at remote fails. It returns another way to reach it than tried, or else nil
// after a pause.
func (e *Endpoint) relocate(remote string, tried paths.Dial) *contact {
	if c, err := e.locatePeer(remote); err == nil && c.node == e.address && c.dial != tried {
		return &c
	}
	e.sleepUntil(e.m.now() + searchInterval)
	return nil
}
