package endpoint

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"railyard/endpoint/internal/locate"
	"railyard/internal/outbound"
	"railyard/rma"
)

// This file finds out whether a peer's process has exited: it has said goodbye, or all its addresses refuse connections.

// exitInterval is the pause between two checks of whether a silent peer refuses connections.
const exitInterval = 200 * time.Millisecond

var errExited = fmt.Errorf("the peer's process seems to have exited (%w): %w", locate.ErrAllRefused,
	join(rma.ErrNoRoute, rma.ErrEndpointDown))

// exitWatch is what an endpoint knows of that.
type exitWatch struct {
	wanted   atomic.Bool // a shutdown or a caller has asked for checks; Config.EndOnRefusal always does
	left     atomic.Bool // the peer has said goodbye
	running  atomic.Bool
	refusing atomic.Bool // the latest check of this silence was refused
}

func (w *exitWatch) want()                 { w.wanted.Store(true) }
func (w *exitWatch) noteGoodbye()          { w.left.Store(true) }
func (w *exitWatch) checked(refusing bool) { w.refusing.Store(refusing) }

// begin reports whether the caller may run the checks. It then calls end when the silence is over.
func (w *exitWatch) begin() bool { return w.running.CompareAndSwap(false, true) }

func (w *exitWatch) end() {
	w.refusing.Store(false)
	w.running.Store(false)
}

// wantExitWatch has the peer checked whenever it is silent.
func (e *Endpoint) wantExitWatch() {
	e.exit.want()
	e.watchForExit()
}

// watchForExit checks a silent peer, if that is wanted. With Config.EndOnRefusal, a refusal ends the endpoint.
func (e *Endpoint) watchForExit() {
	ends := e.m.cfg.EndOnRefusal
	if !ends && !e.exit.wanted.Load() || !e.silent() || !e.exit.begin() {
		return
	}
	e.m.track(func() {
		if ends {
			e.sleepUntil(e.m.now() + exitInterval)
		}
		for e.silent() {
			_, err := e.findPeer(e.address)
			refusing := errors.Is(err, locate.ErrAllRefused) && e.silent()
			if refusing && ends {
				e.end(fmt.Errorf("every address of %s refuses connections (Config.EndOnRefusal): %w",
					e.address, join(rma.ErrEndpointDown, err)))
			}
			e.inspect(func() { e.exit.checked(refusing) }) // the unlock evaluates the conditions
			if !e.sleepUntil(e.m.now() + exitInterval) {
				return
			}
		}
		e.exit.end()
		e.watchForExit() // it may have fallen silent again while the flag was still set
	})
}

// CheckExit implements hostapi.Endpoint.
func (h hostView) CheckExit(ctx context.Context) error {
	e := h.e
	if !e.silent() {
		return nil
	}
	e.wantExitWatch()
	until := e.m.now() + exitInterval
	err := e.waitUntil(ctx, func(now time.Duration) (bool, time.Duration) {
		return !e.s.Silent() || e.exit.refusing.Load() || now >= until, until
	})
	if err == nil && e.exit.refusing.Load() && e.silent() {
		return errExited
	}
	return err
}

// hasExited reports whether the peer's process is taken to be gone. A proxy that restarts refuses connections too, for a moment. Called
// with the lock held.
func (e *Endpoint) hasExited(now time.Duration) bool {
	return e.s.Silent() && e.exit.refusing.Load() && now >= e.s.SilentSince()+e.m.refusalLimit()
}

// refusalLimit returns how long a peer that refuses connections must have been silent to count as exited.
func (m *Manager) refusalLimit() time.Duration { return m.cfg.Health.WithDefaults().Ceiling }

// failIfExited ends the wait of a reply whose caller's process is gone.
func (e *Endpoint) failIfExited(w *outbound.Waiter) {
	if !e.silent() {
		return
	}
	e.wantExitWatch()
	e.withOutbox(func(now time.Duration) {
		if e.hasExited(now) {
			e.outbox.Fail(now, w, join(errExited, rma.ErrWindowFull))
		}
	})
}
