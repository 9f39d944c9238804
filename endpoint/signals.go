package endpoint

import (
	"context"
	"sync/atomic"

	"railyard/internal/base/cause"
	"railyard/rma"
)

// signals are the channels on which callers wait for a change in the endpoint's life.
//
// Owner: Endpoint.mu guards quieted, and the closing of up and peerBlocked.
type signals struct {
	up      chan struct{} // closed when the first rail is up
	down    chan struct{} // closed when the endpoint has ended
	quieted chan struct{} // closed and replaced whenever a connection's last I/O has ended
	// peerBlocked is closed when the peer has reported that its drain is blocked.
	peerBlocked chan struct{}
	goodbye     atomic.Bool // set before this node says goodbye
}

func newSignals() signals {
	return signals{up: make(chan struct{}), down: make(chan struct{}), quieted: make(chan struct{}), peerBlocked: make(chan struct{})}
}

// wasUp reports whether a rail has ever been up for data.
func (s *signals) wasUp() bool {
	select {
	case <-s.up:
		return true
	default:
		return false
	}
}

// markUp releases the callers that wait for the first rail, and reports whether this is the first call.
func (s *signals) markUp() bool {
	if s.wasUp() {
		return false
	}
	close(s.up)
	return true
}

func (s *signals) markGoodbye() { s.goodbye.Store(true) }

func (s *signals) saidGoodbye() bool { return s.goodbye.Load() }

func (s *signals) markPeerBlocked() {
	select {
	case <-s.peerBlocked:
	default:
		close(s.peerBlocked)
	}
}

func (s *signals) markDown() { close(s.down) }

func (s *signals) markQuieted() {
	close(s.quieted)
	s.quieted = make(chan struct{})
}

// signalQuiet makes the callers of waitQuiet check again.
func (e *Endpoint) signalQuiet() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.signals.markQuieted()
}

// waitUp waits until a rail is up.
func (e *Endpoint) waitUp(ctx context.Context) error {
	if e.signals.wasUp() { // the select below would choose at random if the endpoint has ended since
		return nil
	}
	select {
	case <-e.signals.up:
		return nil
	case <-e.signals.down:
		return e.Err()
	case <-ctx.Done():
		return connectError(e.railFailure(), rma.ErrNoRoute, endOf(ctx))
	}
}

// waitQuiet waits until an endpoint that has ended has no I/O or delivery in progress. Only then may the next session with the peer
// begin, or the old one could write into memory that the new one uses.
func (e *Endpoint) waitQuiet(ctx context.Context) error {
	for {
		var quieted <-chan struct{}
		quiet := false
		e.inspect(func() { quieted, quiet = e.signals.quieted, e.quiet() })
		if quiet {
			return nil
		}
		select {
		case <-quieted:
		case <-ctx.Done():
			return cause.New("waiting for the previous session to close", ctx.Err())
		}
	}
}
