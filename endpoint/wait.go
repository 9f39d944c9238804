package endpoint

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"railyard/endpoint/flow/outbound"
	"railyard/endpoint/flow/presence"
	"railyard/internal/base/cause"
	"railyard/internal/protoactor"
	"railyard/rma"
	"railyard/wire"
)

// waiter wakes the caller of a blocking operation. It is reused, which saves allocating a channel for each one.
// Each endpoint has its own pool, because a channel must not leave its synctest bubble.
type waiter struct{ signal chan struct{} }

// await blocks until the operation completes or stop, which may be nil, is closed. Only one goroutine may call it.
func (o *operation) await(stop <-chan struct{}) {
	w := o.e.ops.takeWaiter()
	defer o.e.ops.putWaiter(w)
	o.waiter.Store(w)
	if !o.Finished() && w.wait(stop) {
		return
	}
	if o.waiter.Swap(nil) == nil {
		<-w.signal // wake has taken w, and its signal must not reach the next user
	}
}

// wait reports whether the signal came before stop was closed.
func (w *waiter) wait(stop <-chan struct{}) bool {
	if stop == nil {
		<-w.signal
		return true
	}
	select {
	case <-w.signal:
		return true
	case <-stop:
		return false
	}
}

// wake ends await. It follows Complete.
func (o *operation) wake() {
	if w := o.waiter.Load(); w != nil && o.waiter.CompareAndSwap(w, nil) {
		w.signal <- struct{}{}
	}
}

// This part counts the goroutines that wait for a peer. An actor that does is not stuck, and its node tells those who send to it so
// (endpoint/flow/outbound/blocked.go).

// awaitedRoutes counts, for each route, the actors that wait for a connection or a next process. It is safe for concurrent use.
type awaitedRoutes struct {
	mu     sync.Mutex
	actors map[*Route]int
}

func (a *awaitedRoutes) add(r *Route, n int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.actors == nil {
		a.actors = make(map[*Route]int)
	}
	a.actors[r] += n
	if a.actors[r] == 0 {
		delete(a.actors, r)
	}
}

func (a *awaitedRoutes) list() []*Route {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Collect(maps.Keys(a.actors))
}

// WaitsForPeer reports whether any sender of the node waits for credit or a slow link, or an actor for a connection or a next process.
// It takes the lock of every endpoint.
func (m *Manager) WaitsForPeer() bool {
	if m.waiting.Load() > 0 || slices.ContainsFunc(m.awaited.list(), (*Route).expected) {
		return true
	}
	return slices.ContainsFunc(m.all(), func(e *Endpoint) (blocks bool) {
		e.inspect(func() { blocks = e.outbox.Blocks() })
		return blocks
	})
}

// expected reports whether a wait for the route's next session will end soon, or depends only on data that is moving. Calls to a peer
// that is away would hide a hung actor for good. Before its last call, a leaving peer may itself be waiting for the caller.
func (r *Route) expected() bool {
	if e := r.Endpoint(); e != nil {
		return e.isClosing()
	}
	return r.m.absentPeer(r.address).Expected(r.m.limits, r.m.now())
}

// actorWaits counts a wait for the route's next session until done is called, if the caller runs an actor.
func (r *Route) actorWaits() (done func()) {
	if !protoactor.InActor() {
		return func() {}
	}
	r.m.awaited.add(r, 1)
	return func() { r.m.awaited.add(r, -1) }
}

// pauseUntil delays a sender that is ahead of the rails. Its message has been taken, so the end of ctx is no error.
func (m *Manager) pauseUntil(ctx context.Context, caughtUp <-chan struct{}) {
	m.waiting.Add(1)
	defer m.waiting.Add(-1)
	limit := time.NewTimer(outbound.MaxPause)
	defer limit.Stop()
	select {
	case <-caughtUp:
	case <-limit.C:
	case <-ctx.Done():
	}
}

// condition is something about an endpoint's state that a goroutine waits for. It is evaluated under the endpoint's lock, by whichever
// goroutine releases it, so it must be quick and must not block. If the mere passing of time can make it true, recheckAt says when;
// otherwise recheckAt is 0 or presence.Never.
type condition func(now time.Duration) (met bool, recheckAt time.Duration)

// conditionSet holds the conditions that goroutines are waiting for. Evaluating them at every unlock spares each piece of code that changes
// the session from knowing who waits for what. The set is empty except while the endpoint shuts down, so the data path pays for
// one length check.
//
// Owner: Endpoint.mu.
type conditionSet struct {
	waiting []*pendingCondition
}

type pendingCondition struct {
	test    condition
	met     chan struct{}
	timer   *time.Timer
	timerAt time.Duration // when timer fires, or last did
}

func (s *conditionSet) empty() bool { return len(s.waiting) == 0 }

func (s *conditionSet) add(c *pendingCondition) { s.waiting = append(s.waiting, c) }

func (s *conditionSet) remove(c *pendingCondition) {
	s.waiting = slices.DeleteFunc(s.waiting, func(other *pendingCondition) bool { return other == c })
}

// evaluate wakes the goroutines whose condition is met, and sets the timers of the others.
func (s *conditionSet) evaluate(now time.Duration) {
	for _, c := range slices.Backward(s.waiting) {

		switch met, at := c.test(now); {
		case met:
			s.remove(c)
			close(c.met)
		case at == presence.Never:
		case at > now && (c.timerAt <= now || at < c.timerAt): // a timer that is set too early only costs another evaluation
			c.timerAt = at
			c.timer.Reset(at - now)
		}
	}
}

// waitUntil blocks until the condition is met or the endpoint has ended. It returns an error only if ctx ends first.
func (e *Endpoint) waitUntil(ctx context.Context, test condition) error {
	c := &pendingCondition{met: make(chan struct{}), timer: time.NewTimer(time.Hour)}
	c.timer.Stop()
	defer c.timer.Stop()
	c.test = func(now time.Duration) (bool, time.Duration) {
		if e.life.ended() {
			return true, 0
		}
		return test(now)
	}
	e.inspect(func() { e.conditions.add(c) })
	defer e.inspect(func() { e.conditions.remove(c) })
	for {
		select {
		case <-c.met:
			return nil
		case <-c.timer.C:
			e.inspect(func() {}) // the unlock evaluates the conditions
		case <-ctx.Done():
			select {
			case <-c.met: // both are ready, as when there is nothing to wait for and ctx had ended before the call
				return nil
			default:
				return ctx.Err()
			}
		}
	}
}

// whenever turns a predicate that does not depend on the time into a condition.
func whenever(met func() bool) condition {
	return func(time.Duration) (bool, time.Duration) { return met(), 0 }
}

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

// This part has what a caller's context says about how long, and for which process, it waits.

type failFastKey struct{}

// FailFast returns a context whose caller waits as presence.FailFast.
func FailFast(ctx context.Context) context.Context { return &FailFastContext{ctx} }

// FailFastContext is the result of FailFast, which another context can embed.
type FailFastContext struct{ context.Context }

// Value implements context.Context.
func (c *FailFastContext) Value(key any) any {
	if key == (failFastKey{}) {
		return true
	}
	return c.Context.Value(key)
}

// String describes the context and its parents, as those of package context do.
func (c *FailFastContext) String() string {
	return fmt.Sprint(context.WithValue(c.Context, failFastKey{}, true))
}

// WaiterOf returns the kind of waiter that a caller with this context is.
func WaiterOf(ctx context.Context) presence.Kind {
	if ctx.Value(failFastKey{}) != nil {
		return presence.FailFast
	}
	return presence.Call
}

type processKey struct{}

// ForProcess returns a context whose connections are meant for one process. Once that has said goodbye, an attempt that fails is the last.
func ForProcess(ctx context.Context, process wire.NodeID) context.Context {
	return context.WithValue(ctx, processKey{}, process)
}

// ProcessOf returns the process that ForProcess has named, or the zero ID.
func ProcessOf(ctx context.Context) wire.NodeID {
	process, _ := ctx.Value(processKey{}).(wire.NodeID)
	return process
}
