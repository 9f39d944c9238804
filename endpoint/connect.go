package endpoint

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"railyard/rma"
)

// ErrOwnAddress means that an address is one of the node's own names. It wraps rma.ErrNoRoute.
var ErrOwnAddress = fmt.Errorf("the address leads back to this node: %w", rma.ErrNoRoute)

// Connect returns the endpoint to the node at address, which may be any of that node's. It waits until a rail is up and the endpoint has
// the messages that were sent to that address before, so that a Flush covers them.
func (m *Manager) Connect(ctx context.Context, address string) (*Endpoint, error) {
	ctx, done := context.WithTimeout(ctx, m.cfg.OutageLimit)
	defer done()
	r := m.Route(address)
	e, err := (&search{Route: r}).run(ctx)
	if err != nil {
		return nil, err
	}
	r.awaitHandOver(ctx, e)
	return e, nil
}

// connectBacklog makes one effort to connect on behalf of the route's backlog. If it fails, attempt identifies its last attempt.
func (r *Route) connectBacklog() (e *Endpoint, attempt uint64, err error) {
	ctx, done := context.WithTimeout(r.m.ctx, r.m.cfg.OutageLimit)
	defer done()
	s := &search{Route: r, resolver: true}
	if e, err = s.run(ctx); err != nil {
		s.warn(err)
	}
	return e, s.attempt, err
}

// search is one effort to connect a route, by its resolver or by a caller of Connect.
type search struct {
	*Route
	resolver bool
	attempt  uint64 // lobby.serial at the start of the last attempt
	// For the warning: the most telling failure so far, and the endpoint whose first rail is awaited.
	failure atomic.Pointer[error]
	found   atomic.Pointer[Endpoint]
}

// A search that has failed for warnAfter, or has had no answer for warnSilent, is logged.
const (
	warnAfter  = 500 * time.Millisecond
	warnSilent = 1500 * time.Millisecond
)

var errNoAnswer = errors.New("no answer so far")

// run returns the route's endpoint, once it is up.
func (s *search) run(ctx context.Context) (*Endpoint, error) {
	if e := s.Endpoint(); e != nil {
		return e, nil
	}
	defer time.AfterFunc(warnAfter, func() { s.warn(s.cause(nil)) }).Stop()
	defer time.AfterFunc(warnSilent, func() { s.warn(s.cause(errNoAnswer)) }).Stop()
	for {
		e, err := s.find(ctx)
		if err != nil {
			return nil, err
		}
		s.found.Store(e)
		if err = e.waitUp(ctx); err == nil {
			s.link(e)
			return e, nil
		}
		if ctx.Err() != nil || !errors.Is(err, rma.ErrPeerRestarted) {
			return nil, err
		}
	}
}

// find returns an endpoint to the node at the address, up or not.
func (s *search) find(ctx context.Context) (*Endpoint, error) {
	m := s.m
	var retry <-chan struct{}
	if s.resolver {
		retry = s.retry
	}
	for delay := 20 * time.Millisecond; ; delay = min(2*delay, time.Second) {
		began, last := m.now(), m.lobby.closed.Load()
		e, final, err := s.try(ctx)
		switch {
		case final:
			return e, err
		case last || m.closing.Load():
			return nil, fmt.Errorf("connecting to %s: %w", s.address, join(rma.ErrShutdown, err))
		case s.failure.Load() == nil || !timedOut(err): // an answer says more than an attempt that was cut short
			s.failure.Store(&err)
		}
		m.log.Debug("no node found yet", zap.String("address", s.address), zap.Error(err))
		select {
		case <-time.After(began + delay - m.now()):
		case <-retry:
		case <-ctx.Done():
		}
		if ctx.Err() != nil {
			return nil, fmt.Errorf("no response from %s: %w", s.address, join(rma.ErrNoRoute, ctx.Err(), *s.failure.Load()))
		}
	}
}

// try makes one attempt, and reports whether its result is final.
func (s *search) try(ctx context.Context) (e *Endpoint, final bool, err error) {
	m := s.m
	var known string
	s.attempt, known = s.beginAttempt()
	if s.address == m.address || known == m.address {
		return nil, true, fmt.Errorf("%s: %w", s.address, ErrOwnAddress)
	}
	if e = cmp.Or(s.live(), m.peer(s.address)); e != nil {
		return e, true, nil
	}
	c, err := m.identify(ctx, s.address)
	if err == nil && (c.node != m.address || c.incarnation == m.incarnation) {
		s.identified(c.node)
	} else if s.resolver {
		s.attemptFailed(s.attempt)
	}
	if err == nil && c.incarnation == m.incarnation {
		return nil, true, fmt.Errorf("%s: %w", s.address, ErrOwnAddress)
	}
	if err == nil {
		e, err = m.ensurePeer(ctx, c)
		return e, true, err
	}
	if e = m.peer(known); e != nil { // no other node has taken the address, and its last owner is connected by another one
		return e, true, nil
	}
	if m.cfg.EndOnRefusal && errors.Is(err, errAllRefused) {
		return nil, true, fmt.Errorf("connecting to %s (Config.EndOnRefusal): %w", s.address, join(rma.ErrNoRoute, err))
	}
	return nil, false, err
}

func timedOut(err error) bool {
	var timeout net.Error
	return errors.As(err, &timeout) && timeout.Timeout() || errors.Is(err, context.DeadlineExceeded)
}

// cause returns why the search has not succeeded so far, or otherwise if nothing has failed.
func (s *search) cause(otherwise error) error {
	if e := s.found.Load(); e != nil {
		return cmp.Or(e.railFailure(), otherwise)
	}
	if err := s.failure.Load(); err != nil {
		return *err
	}
	return otherwise
}

// warn logs why the route does not connect, once until it has connected.
func (r *Route) warn(cause error) {
	if cause != nil && !errors.Is(cause, ErrOwnAddress) && r.warned.CompareAndSwap(false, true) {
		r.m.caution("cannot connect to peer", zap.String("address", r.address), zap.Error(cause))
	}
}
