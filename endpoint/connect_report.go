package endpoint

import (
	"cmp"
	"errors"
	"time"

	"go.uber.org/zap"

	"railyard/endpoint/internal/handshake"
	"railyard/internal/base/escape"
)

// This file logs the failures of a search for a peer.

// A connector logs a warning after warnAfter if an attempt has failed by then, and otherwise after warnSilent.
const (
	warnAfter  = 500 * time.Millisecond
	warnSilent = 1500 * time.Millisecond
)

var errNoAnswer = errors.New("no response")

// awaitsRestart reports whether the peer has shut down so recently that its absence is no fault.
func (r *Route) awaitsRestart() bool {
	return r.m.absentPeer(r.address).Restarting(r.m.limits, r.m.now())
}

// cause returns the latest reason why there is no connection yet, or otherwise if nothing has failed. After a goodbye, only a failure of
// the next process is such a reason.
func (c *connector) cause(otherwise error) error {
	failure := c.backoff.Cause()
	if c.awaitsRestart() {
		failure, otherwise = nil, nil
	}
	if e := cmp.Or(c.found.Load(), c.live(), c.m.peer(c.address)); e != nil && !e.peerHasLeft() {
		if e.signals.wasUp() { // another search has connected, while this one pauses
			return nil
		}
		failure = e.railFailure()
	}
	return cmp.Or(failure, otherwise)
}

// warn logs why the route does not connect, unless warnIfIncompatible has. It then stays quiet until the route has connected.
func (r *Route) warn(cause error) {
	if cause != nil && !errors.Is(cause, ErrOwnAddress) && r.warned.CompareAndSwap(false, true) && !handshake.Incompatible(cause) {
		r.m.log.Warn("cannot connect to peer", zap.String("address", escape.Cut(r.address)), causeField(cause))
	}
}
