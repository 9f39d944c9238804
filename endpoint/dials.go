package endpoint

import (
	"context"
	"time"

	"railyard/endpoint/internal/dialgate"
	"railyard/endpoint/session"
	"railyard/wire"
)

// This file ranks an endpoint's outgoing attempts for the node's dialgate.Gate. connect.go does so for addresses without an endpoint.

// freshSilence is for how long a silent peer's attempts stay urgent. It covers one round of dials and probes.
const freshSilence = 2 * time.Second

// enterGate waits until an attempt for this peer may start. Its class is at least as good as the one given.
func (e *Endpoint) enterGate(ctx context.Context, class dialgate.Class) (leave func(), err error) {
	var silent, opener bool
	var since time.Duration
	e.inspect(func() { silent, since, opener = e.s.Silent(), e.s.SilentSince(), e.hs.Opener() })
	r := dialgate.Request{Class: class, Peer: e.address, Heard: time.Now()}
	wasHeard := silent && since != 0
	if wasHeard {
		r.Heard = e.m.start.Add(since)
	}
	opening := opener && silent && !wasHeard // the peer has just answered a search, and OutageLimit is running
	switch {
	case class == dialgate.Urgent || opening || wasHeard && e.m.now()-since < freshSilence:
		r.Class = dialgate.Urgent
	case !silent:
		r.Class = dialgate.Spare
	}
	return e.m.gate.Enter(ctx, r)
}

// latePeerPause is the longest time between two looks at the socket of a connection whose silence lateness explains.
const latePeerPause = 250 * time.Millisecond

// awaitLatePeer holds a candidate back while a late process explains the silence of its rail's connection (rule 6). It could not replace
// that yet, and its handshake would make the process later still.
func (e *Endpoint) awaitLatePeer(ctx context.Context, id wire.RailID) error {
	for pause := e.m.beat(); ; pause = min(2*pause, latePeerPause) {
		var suspect *session.Generation
		e.inspect(func() {
			if g := e.s.Lane(id).Current(); g != nil && g.Suspect() {
				linkOf(g).reportSocket()
				if g.Excused(e.m.now(), 0) {
					suspect = g
				}
			}
		})
		if suspect == nil {
			return nil
		}
		until := e.m.now() + pause
		err := e.waitUntil(ctx, func(now time.Duration) (bool, time.Duration) { return now >= until || suspect.Fenced(), until })
		if err != nil {
			return err
		}
	}
}

// inTurn calls f, a probe or a search, when the gate admits it. It does nothing if the endpoint ends first.
func (e *Endpoint) inTurn(f func()) {
	leave, err := e.enterGate(untilEnd{context.Background(), e}, dialgate.Retry)
	if err == nil {
		defer leave()
		f()
	}
}

// untilEnd is a context that ends with an endpoint.
type untilEnd struct {
	context.Context
	e *Endpoint
}

func (c untilEnd) Done() <-chan struct{} { return c.e.Done() }

func (c untilEnd) Err() error {
	select {
	case <-c.Done():
		return context.Canceled
	default:
		return nil
	}
}
