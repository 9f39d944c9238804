package endpoint

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"go.uber.org/zap"

	"railyard/endpoint/internal/handshake"
	"railyard/endpoint/internal/locate"
	"railyard/internal/outbound"
	"railyard/rma"
	"railyard/supervision"
)

// This file records and logs the failures of a search for a peer.

// A connector logs a warning after warnAfter if an attempt has failed by then, and otherwise after warnSilent.
const (
	warnAfter  = 500 * time.Millisecond
	warnSilent = 1500 * time.Millisecond
)

var (
	errNoAnswer = errors.New("no answer so far")
	// errStillLeaving counts as a refusal: the process keeps its listeners only for the sessions that it has yet to end.
	errStillLeaving = fmt.Errorf("the node is shutting down: %w", join(supervision.ErrGoodbye, rma.ErrEndpointDown))
)

// missOf classifies the error of an attempt.
func missOf(err error) outbound.Miss {
	switch {
	case errors.Is(err, errStillLeaving):
		return outbound.StillLeaving
	case errors.Is(err, locate.ErrAllRefused):
		return outbound.Refused
	}
	return outbound.Unanswered
}

func isRefusal(err error) bool { return missOf(err) != outbound.Unanswered }

// awaitsRestart reports whether the peer has shut down so recently that its absence is no fault.
func (r *Route) awaitsRestart() bool {
	a := r.m.absence(r.address)
	return a.SaidGoodbye() && r.m.now() < a.GoodbyeAt+r.m.cfg.OutageLimit
}

// missed records a failure to connect, and returns what is now known of the address.
func (r *Route) missed(began time.Duration, how outbound.Miss) outbound.Absence {
	l := r.m.lobby.lock()
	defer r.m.lobby.unlock()
	l.Missed(r.m.now(), began, r.address, how)
	return l.Absence(r.address)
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
		r.m.log.Warn("cannot connect to peer", zap.String("address", r.address), zap.Error(cause))
	}
}
