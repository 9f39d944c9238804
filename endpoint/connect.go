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
	m.lobby.mu.Lock()
	until, waiting := m.lobby.serial, len(r.backlog.messages) > 0
	m.lobby.mu.Unlock()
	if waiting {
		m.lobby.handOver(e)
		m.lobby.wait(ctx, func() bool { return len(r.backlog.messages) == 0 || r.backlog.messages[0].serial > until })
	}
	return e, nil
}

// resolve works off the backlog: each message goes to an endpoint, or is reported as undelivered.
func (r *Route) resolve() {
	for pause := time.Duration(0); r.unresolved(); {
		time.Sleep(pause)
		ctx, done := context.WithTimeout(r.m.ctx, r.m.cfg.OutageLimit)
		s := &search{Route: r, resolver: true}
		e, err := s.run(ctx)
		done()
		if err != nil {
			s.warn(err)
			r.giveUp(s.attempt, err) // later messages have not had an attempt
			if pause = 0; !errors.Is(err, ErrOwnAddress) {
				pause = 8 * lobbyPoll
			}
			continue
		}
		r.m.lobby.handOver(e)
		pause = min(pause+lobbyPoll/2, 8*lobbyPoll) // any that remain wait for another address to be identified
	}
}

// unresolved reports whether the route has a backlog. If not, its resolver must end.
func (r *Route) unresolved() bool {
	r.m.lobby.mu.Lock()
	defer r.m.lobby.mu.Unlock()
	if r.resolving = len(r.backlog.messages) > 0; !r.resolving {
		if r.used = r.m.now(); r.node == r.m.address { // the name may move to another node
			r.node = ""
		}
	}
	return r.resolving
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
	m, l := s.m, &s.m.lobby
	l.mu.Lock()
	s.attempt = l.next()
	known := s.node
	l.mu.Unlock()
	if s.address == m.address || known == m.address {
		return nil, true, fmt.Errorf("%s: %w", s.address, ErrOwnAddress)
	}
	if e = cmp.Or(s.live(), m.peer(s.address)); e != nil {
		return e, true, nil
	}
	c, err := m.identify(ctx, s.address)
	l.mu.Lock()
	if err == nil && (c.node != m.address || c.incarnation == m.incarnation) {
		s.node = c.node
		l.version.Add(1)
	} else if s.resolver {
		s.failed = s.attempt
	}
	l.mu.Unlock()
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
	r.m.lobby.mu.Lock()
	first := cause != nil && !r.warned && !errors.Is(cause, ErrOwnAddress)
	r.warned = r.warned || first
	r.m.lobby.mu.Unlock()
	if first {
		r.m.caution("cannot connect to peer", zap.String("address", r.address), zap.Error(cause))
	}
}
