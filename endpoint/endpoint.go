package endpoint

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"railyard/endpoint/internal/handshake"
	"railyard/endpoint/internal/rmaport"
	"railyard/endpoint/session"
	"railyard/internal/outbound"
	"railyard/rail"
	"railyard/rma"
	"railyard/supervision"
	"railyard/wire"
)

// Endpoint is one session with one peer. It survives rail failures, and ends when either node shuts down or restarts, or all rails
// are down for Config.OutageLimit. Connect again for a new one. It is safe for concurrent use, including from actors.
type Endpoint struct {
	m       *Manager
	address string // the peer node's, as in its PIDs
	log     *zap.Logger
	policy  supervision.Policy
	pid     *actor.PID    // the endpoint actor
	port    *rmaport.Port // what applications know as its PID
	root    *actor.RootContext
	rails   *publishedRails

	// consumed collects window bytes to give back at the next occasion.
	consumed atomic.Uint64
	// starting counts operations on their way to the actor; it ends only when there are none.
	starting atomic.Int64
	// probing is set while the peer's addresses are tried for Config.EndOnRefusal.
	probing atomic.Bool

	mu sync.Mutex
	// Owner of the rest: mu.
	s         *session.Session
	outbox    *outbound.Outbox
	spare     [][]session.Effect // lists for effects, at most maxSpares
	laneWatch laneWatch
	life      lifecycle
	lastWork  time.Duration           // when the application last asked for something
	pending   map[pendingKey]*link    // joined, and not yet attached
	carriers  map[pendingKey]*carrier // attached, and not yet quiet

	hs         handshake.State
	ops        operationTable
	alarm      alarm
	crash      crashRecord
	conditions conditionSet
	signals    signals

	outboxSignals outboxSignals
}

// carrier is what a generation's User field holds: how to reach its transport.
type carrier struct {
	e          *Endpoint
	rail       wire.RailID
	generation wire.Generation
	transport  *actor.PID
	conn       rail.Conn
	link       *link
	// lost: the connection is over. Owner: Endpoint.mu.
	lost bool
}

func newEndpoint(m *Manager, address string, opener bool) (*Endpoint, error) {
	cfg := m.cfg.Session
	cfg.Opener = opener
	s, err := session.New(cfg, m.regions)
	if err != nil {
		return nil, err
	}
	s.ValuePeerNames(func() any { return new(Notes) })
	policy := m.cfg.Policy
	if policy == nil {
		if policy, err = supervision.Default(supervision.DefaultConfig{}, m.source()); err != nil {
			return nil, err
		}
	}
	e := &Endpoint{
		m: m, address: address, s: s, policy: policy, root: m.cfg.System.Root,
		log: m.cfg.Logger.With(zap.String("peer", address)), rails: newPublishedRails(), lastWork: -idleAfter,
		pending: make(map[pendingKey]*link), carriers: make(map[pendingKey]*carrier),
		ops:     operationTable{waiters: new(sync.Pool)},
		signals: signals{up: make(chan struct{}), down: make(chan struct{}), calm: make(chan struct{})},
	}
	e.outbox = outbound.NewOutbox(outbound.Config{Owner: e, Session: s, Budget: m.overflow, Totals: m.cfg.Shares})
	return e, nil
}

// Address returns the address in the peer's PIDs.
func (e *Endpoint) Address() string { return e.address }

// Name returns the peer's name, or its address if the name is not known.
func (e *Endpoint) Name() string {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.hs.PeerName() == "" {
		return e.address
	}
	return e.hs.PeerName()
}

// Err returns nil while the endpoint accepts new work, and afterwards the reason why it ends.
func (e *Endpoint) Err() error {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.over()
}

// over is why nothing new is taken; nil while there is no reason. Called with the lock held.
func (e *Endpoint) over() error { return e.life.cause }

func (e *Endpoint) hasEnded() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.life.ended()
}

// Done returns a channel that is closed when the endpoint has ended.
func (e *Endpoint) Done() <-chan struct{} { return e.signals.down }

// Stats returns the session's counters. They freeze after an internal panic.
func (e *Endpoint) Stats() session.Stats {
	e.mu.Lock()
	defer e.unlock()
	if e.life.panicked() {
		return e.crash.stats
	}
	return e.s.Stats()
}

// idleAfter is how long nothing must have been asked for until new work makes the rails beat at once.
const idleAfter = time.Second

// working notes that the application asks for something. It gives the rails that have been idle: to be probed once the
// lock is released, so that one that fell silent meanwhile is noticed now. Called with the lock held.
func (e *Endpoint) working(now time.Duration) []*actor.PID {
	idle := now-e.lastWork > idleAfter
	e.lastWork = now
	if !idle {
		return nil
	}
	return e.rails.allActors()
}

// moment is the time at which something is asked for. Called with the lock held.
func (e *Endpoint) moment() time.Duration {
	if now, ok := e.s.Moment(); ok {
		return now
	}
	return e.m.now()
}

func (e *Endpoint) probe(rails []*actor.PID) {
	for _, pid := range rails {
		e.root.Send(pid, &rail.Probe{})
	}
}

// arm sets the timer to the session's next deadline. Called with the lock held.
func (e *Endpoint) arm() {
	at := e.s.Deadline()
	if at == 0 || (e.alarm.armed != 0 && e.alarm.armed <= at) || e.life.ended() {
		return
	}
	e.alarm.armed = at
	d := max(at-e.m.now(), 0)
	if e.alarm.timer == nil {
		e.alarm.timer = time.AfterFunc(d, e.tick)
	} else {
		e.alarm.timer.Reset(d)
	}
}

func (e *Endpoint) tick() {
	e.mu.Lock()
	defer e.release()
	e.alarm.armed = 0
	e.s.Tick(e.m.now())
	e.arm()
}

// end is the one way in which an endpoint ends. Where it had a bug, it ends when that is wound up, and for that reason.
func (e *Endpoint) end(cause error) {
	if held, ok := e.close(cause); ok {
		e.conclude(held, cause)
	}
}

// close closes the session; false: the endpoint has ended, or had a bug.
func (e *Endpoint) close(cause error) (held map[string]int, ok bool) {
	e.mu.Lock()
	defer e.release()
	if !e.life.mayEnd() {
		return nil, false
	}
	if e.alarm.timer != nil {
		e.alarm.timer.Stop()
	}
	e.outbox.Stop(cause)
	e.m.peers.retire(e.m.now(), e)
	held = e.s.Held()
	e.s.Close(e.m.now(), fmt.Errorf("peer %s: %w", e.address, cause))
	e.life.end(cause)
	return held, true
}

// conclude tells of the end.
func (e *Endpoint) conclude(held map[string]int, cause error) {
	e.abandonOutbox(fmt.Errorf("peer %s: %w", e.address, cause))
	close(e.signals.down)
	e.wakeAll(&e.signals.calm)
	e.rest()
	e.log.Info("endpoint down", zap.Error(cause))
	e.tellHeld(held, cause)
	e.m.cfg.Events.Publish(rail.Event{Kind: rail.EndpointDown, Peer: e.address, Cause: cause})
	e.attempt("reporting EndpointDown", func() { e.m.cfg.Host.EndpointDown(e, cause) })
	e.root.Send(e.pid, &finish{})
}

// tellHeld tells of messages that nobody else knows to be lost.
func (e *Endpoint) tellHeld(held map[string]int, cause error) {
	for target, n := range held {
		e.log.Warn("dropped messages that were queued behind an incomplete large message",
			zap.String("target", target), zap.Int("messages", n))
		e.m.cfg.Events.Publish(rail.Event{Kind: rail.MessageRefused, Peer: e.address, Cause: fmt.Errorf(
			"%d messages to %s were held behind a large one when the session ended: %w", n, target, cause)})
	}
}

// rest takes an endpoint that has ended out of the way of the next one to the same peer, once nothing of it is in progress.
func (e *Endpoint) rest() {
	e.mu.Lock()
	defer e.unlock()
	if e.life.ended() && e.still() {
		e.m.peers.remove(e)
	}
}

// still tells whether nothing of an ended endpoint is in progress: no socket call, and no delivery. Called with the lock held.
func (e *Endpoint) still() bool { return !e.life.unwinding() && e.s.Still() }

// waitStill waits until nothing of an ended endpoint is in progress.
func (e *Endpoint) waitStill(ctx context.Context) error {
	for {
		var calm <-chan struct{}
		still := false
		e.look(func() { calm, still = e.signals.calm, e.still() })
		if still {
			return nil
		}
		select {
		case <-calm:
		case <-ctx.Done():
			return fmt.Errorf("waiting for the previous endpoint to %s to close: %w", e.address, ctx.Err())
		}
	}
}

// submit sends the actor what must not be lost: the actor ends only when none of it is on its way. False: the
// endpoint has ended, and nothing was sent.
func (e *Endpoint) submit(message any) bool {
	e.mu.Lock()
	if e.over() != nil {
		e.mu.Unlock()
		return false
	}
	e.starting.Add(1)
	e.mu.Unlock()
	e.root.Send(e.pid, message)
	return true
}

// wakeAll closes the channel that some wait on, and makes the next one.
func (e *Endpoint) wakeAll(ch *chan struct{}) {
	e.mu.Lock()
	close(*ch)
	*ch = make(chan struct{})
	e.mu.Unlock()
}

// waitUp waits until a rail is up.
func (e *Endpoint) waitUp(ctx context.Context) error {
	select {
	case <-e.signals.up:
		return nil
	default:
	}
	select {
	case <-e.signals.up:
		return nil
	case <-e.signals.down:
		return e.Err()
	case <-ctx.Done():
		return fmt.Errorf("connecting to %s: %w", e.address, join(rma.ErrNoRoute, ctx.Err(), e.railFailure()))
	}
}

// unreachable returns the error for a peer that no rail reaches any more. It depends on whether one ever did.
func (e *Endpoint) unreachable() error {
	if e.signals.wasUp() {
		return rma.ErrEndpointDown
	}
	return rma.ErrNoRoute
}
