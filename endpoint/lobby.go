package endpoint

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/endpoint/session"
	"railyard/rma"
)

// lobby holds the messages that wait for an endpoint, and keeps them in order across the addresses of one node: while an address may yet
// turn out to be an endpoint's, later messages to the same actor id at that endpoint wait as well.
//
// Its lock is taken before an endpoint's.
type lobby struct {
	// version changes whenever a backlog may have come to concern another endpoint.
	version atomic.Uint64
	// closed is set when Shutdown begins: only routes that have an endpoint accept messages.
	closed atomic.Bool

	mu     sync.Mutex
	routes map[*Route]struct{} // those with a backlog
	serial uint64              // orders messages, connection attempts and links
}

// linked is the lobby's state in an endpoint.
type linked struct {
	// clear is the lobby's version at which no backlog concerned the endpoint, so that senders can skip the lobby.
	clear atomic.Uint64
	// When a route first led to the endpoint. Owner: lobby.mu.
	serial uint64
	at     time.Duration
}

// backlog is one route's messages in the lobby, oldest first.
type backlog struct {
	messages []parked
	oldest   map[string]uint64 // serials, by target
	bytes    uint64
}

type parked struct {
	*Outgoing
	serial uint64
	// If the route had an endpoint, a ticket makes its Flush wait for the message.
	ticket session.Ticket
	issuer *Endpoint
}

func (b *backlog) add(p parked) {
	if b.oldest == nil {
		b.oldest = make(map[string]uint64)
	}
	if b.oldest[p.Target.S] == 0 {
		b.oldest[p.Target.S] = p.serial
	}
	b.messages = append(b.messages, p)
	b.bytes += cost(p.Outgoing)
}

const (
	// An unknown address that does not answer delays other addresses' messages for at most this long.
	identifyIP   = 250 * time.Millisecond
	identifyName = time.Second

	// lastAttempt bounds how long Shutdown waits for connections.
	lastAttempt = 4 * time.Second

	lobbyPoll = 2 * time.Millisecond
)

// next returns a new serial. Called with the lock held.
func (l *lobby) next() uint64 {
	l.serial++
	return l.serial
}

// mayLead reports whether the route's backlog may be for e. Called with the lobby's lock held.
func (r *Route) mayLead(e *Endpoint) bool {
	if to := r.live(); to != nil {
		return to == e
	}
	if node := cmp.Or(r.node, r.m.book.NodeAt(r.address)); node != "" || r.address == e.address {
		return node == e.address || r.address == e.address
	}
	if r.failed > e.linked.serial {
		return false
	}
	grace := identifyName
	if _, err := netip.ParseAddrPort(r.address); err == nil {
		grace = identifyIP
	}
	return r.m.now() < max(r.used, e.linked.at)+grace
}

// holds reports whether the lobby has a message that may be for the target at e. Called with the lock held.
func (l *lobby) holds(e *Endpoint, target string) bool {
	concerned := false
	for r := range l.routes {
		if same := r.backlog.oldest[target] != 0; (same || !concerned) && r.mayLead(e) {
			if concerned = true; same {
				return true
			}
		}
	}
	if !concerned {
		e.linked.clear.Store(l.version.Load())
	}
	return false
}

// enqueue adds a message to the backlog, or returns the endpoint that can take it right away.
func (r *Route) enqueue(m *Outgoing) (*Endpoint, error) {
	l := &r.m.lobby
	l.mu.Lock()
	defer l.mu.Unlock()
	r = r.enter()
	e := r.live()
	if e != nil && !l.holds(e, m.Target.S) {
		return e, nil
	}
	if l.closed.Load() {
		return nil, fmt.Errorf("message to %s: %w", r.address, rma.ErrShutdown)
	}
	kept, err := r.keep(m)
	if err != nil {
		return nil, err
	}
	p := parked{Outgoing: kept, serial: l.next(), issuer: e}
	if e != nil {
		e.look(func() { p.ticket = e.s.TakeTicket() })
	}
	if r.backlog.add(p); len(r.backlog.messages) == 1 {
		if l.routes == nil {
			l.routes = make(map[*Route]struct{})
		}
		l.routes[r] = struct{}{}
		l.version.Add(1)
	}
	if !r.resolving {
		r.resolving, r.failed, r.used = true, 0, r.m.now()
		r.m.track(r.resolve)
	}
	return nil, nil
}

// keep copies a message for the backlog. The peer's window is not known yet, so the backlog takes half of this node's.
func (r *Route) keep(m *Outgoing) (*Outgoing, error) {
	switch waiting := r.backlog.bytes; {
	case waiting == 0 || waiting+cost(m) <= r.m.cfg.Session.Window/2:
		return m.keep(r.address), nil
	case m.System || m.Overflow:
		return r.m.keepInOverflow(m, r.address)
	default:
		return nil, fmt.Errorf("%d bytes of messages are already waiting for a connection to %s: %w", waiting, r.address, rma.ErrWindowFull)
	}
}

// take removes the matching messages from the backlog. Called with the lobby's lock held.
func (r *Route) take(match func(parked) bool) (taken []parked) {
	all := r.backlog.messages
	r.backlog = backlog{}
	for _, p := range all {
		if match(p) {
			taken = append(taken, p)
		} else {
			r.backlog.add(p)
		}
	}
	if len(taken) == len(all) {
		delete(r.m.lobby.routes, r)
	}
	return taken
}

// link makes the route lead to an endpoint that is up.
func (r *Route) link(e *Endpoint) {
	l := &r.m.lobby
	l.mu.Lock()
	defer l.mu.Unlock()
	if r = r.enter(); r.to.Load() == e || e.Err() != nil {
		return
	}
	if e.linked.serial == 0 {
		e.linked.serial, e.linked.at = l.next(), r.m.now()
	}
	l.version.Add(1)
	r.node = e.address
	r.warned.Store(false)
	r.to.Store(e)
	r.hurry()
}

// hurry has the resolver make its next attempt now.
func (r *Route) hurry() {
	select {
	case r.retry <- struct{}{}:
	default:
	}
}

// ready removes and returns the messages for e that no unidentified address can precede, in sending order. Called with the lock held.
func (l *lobby) ready(e *Endpoint) (messages []parked) {
	var known, unknown []*Route
	for r := range l.routes {
		if r.to.Load() == e {
			known = append(known, r)
		} else if r.mayLead(e) {
			unknown = append(unknown, r)
		}
	}
	for _, r := range known {
		before, some := make(map[string]uint64), false
		for target, oldest := range r.backlog.oldest {
			before[target] = math.MaxUint64
			for _, other := range unknown {
				if serial := other.backlog.oldest[target]; serial != 0 {
					if before[target] = min(before[target], serial); other.failed < e.linked.serial {
						other.hurry()
					}
				}
			}
			some = some || oldest < before[target]
		}
		if some {
			messages = append(messages, r.take(func(p parked) bool { return p.serial < before[p.Target.S] })...)
		}
	}
	slices.SortFunc(messages, func(a, b parked) int { return cmp.Compare(a.serial, b.serial) })
	return messages
}

// handOver moves the messages that are ready to the endpoint.
func (l *lobby) handOver(e *Endpoint) {
	l.mu.Lock()
	messages := l.ready(e)
	errs := make([]error, len(messages))
	for i, p := range messages {
		errs[i] = errBroken // the result after a panic
		e.look(func() { errs[i] = e.adopt(p) })
	}
	l.mu.Unlock()
	if len(messages) == 0 {
		return
	}
	var idle []*actor.PID
	e.locked(func(now time.Duration) { idle = e.working(now) }) // also carries out the effects of adopt
	e.probe(idle)
	for i, p := range messages {
		if errs[i] != nil {
			e.m.reject(p, errs[i])
		}
	}
}

// adopt takes a message from the lobby. Called with the lock held.
func (e *Endpoint) adopt(p parked) error {
	if err := e.over(); err != nil {
		return err
	}
	if p.issuer != e {
		p.ticket = session.Ticket{}
	}
	err := e.admit(e.moment(), p.Outgoing, p.ticket)
	if !errors.Is(err, rma.ErrWindowFull) {
		e.m.overflow.release(p.Outgoing)
		return err
	}
	if p.issuer != e {
		p.ticket = e.s.TakeTicket()
	}
	e.pushAccepted(p.Outgoing, p.ticket)
	return nil
}

// reject reports a message from the lobby as undelivered.
func (m *Manager) reject(p parked, cause error) {
	m.overflow.release(p.Outgoing)
	m.giveBack(nil, p.Outgoing, cause)
	if e := p.issuer; e != nil {
		e.locked(func(time.Duration) {
			if e.over() == nil {
				e.s.DropTicket(p.ticket)
			}
		})
	}
}

// giveUp reports the backlog's messages up to a serial as undelivered.
func (r *Route) giveUp(until uint64, cause error) {
	r.m.lobby.mu.Lock()
	messages := r.take(func(p parked) bool { return p.serial <= until })
	r.m.lobby.mu.Unlock()
	for _, p := range messages {
		r.m.reject(p, cause)
	}
}

// wait polls cond, with the lock held, until it holds or ctx ends.
func (l *lobby) wait(ctx context.Context, cond func() bool) {
	for {
		l.mu.Lock()
		ok := cond()
		l.mu.Unlock()
		if ok {
			return
		}
		select {
		case <-time.After(lobbyPoll):
		case <-ctx.Done():
			return
		}
	}
}

// drainLobby gives each backlog one more connection attempt, and reports the messages that remain. It leaves a quarter of ctx's time for
// the endpoints.
func (m *Manager) drainLobby(ctx context.Context) {
	limit := lastAttempt
	if deadline, ok := ctx.Deadline(); ok {
		limit = min(limit, time.Until(deadline)/4*3)
	}
	ctx, done := context.WithTimeout(ctx, limit)
	defer done()
	for _, r := range m.allRoutes() {
		r.hurry()
	}
	m.lobby.wait(ctx, func() bool { return len(m.lobby.routes) == 0 })
	for _, r := range m.allRoutes() {
		if r.live() == nil {
			r.giveUp(math.MaxUint64, fmt.Errorf("not connected to %s: %w", r.address, rma.ErrShutdown))
		}
	}
	for _, e := range m.all() {
		m.lobby.handOver(e)
	}
}
