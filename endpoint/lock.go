package endpoint

import (
	"time"

	"railyard/endpoint/session"
	"railyard/internal/base/runqueue"
)

// This part has the two ways to release Endpoint.mu after a call into the session. release also carries out the effects that the call
// has produced, and unlock is for calls that produce none. Both recover a panic under the lock (see panic.go), which works only if they
// are deferred directly. Code that reads plain fields may use the mutex itself.

// locked calls f under the lock, and then carries out the session's effects.
func (e *Endpoint) locked(f func(now time.Duration)) {
	e.mu.Lock()
	defer e.release()
	f(e.m.now())
}

// inspect calls f under the lock. f must not cause effects in the session, because nothing would carry them out until a later call.
func (e *Endpoint) inspect(f func()) {
	e.mu.Lock()
	defer e.unlock()
	f()
}

// unlock releases the lock, and recovers a panic under it. It must be deferred directly.
func (e *Endpoint) unlock() {
	if bug := recover(); bug != nil {
		e.handlePanic(bug)
		return
	}
	if !e.conditions.empty() {
		e.evaluateAndUnlock()
		return
	}
	e.mu.Unlock()
}

// evaluateAndUnlock wakes the goroutines whose condition is now met, and releases the lock. Conditions call the session, so they may panic.
func (e *Endpoint) evaluateAndUnlock() {
	defer func() {
		if bug := recover(); bug != nil {
			e.handlePanic(bug)
		} else {
			e.mu.Unlock()
		}
	}()
	e.conditions.evaluate(e.m.now())
}

// Effect slices are reused. Several goroutines may be carrying out effects at once, so up to maxSpares slices are kept, each with a
// capacity of at most maxSpare.
const (
	maxSpares = 4
	maxSpare  = 4096
)

// release is like unlock, but then carries out the session's effects, without the lock. It must be deferred directly.
func (e *Endpoint) release() { e.releaseAfter(recover()) }

// releaseAfter is release for a caller that has called recover itself, or knows that there is no panic.
func (e *Endpoint) releaseAfter(bug any) {
	if bug != nil {
		e.handlePanic(bug)
		return
	}
	// Most calls leave nothing to do. This check must not panic, because nothing would recover that.
	if s := e.s; s != nil && s.Content() && e.consumed.Load() == 0 && !e.laneWatch.active() && e.conditions.empty() {
		e.mu.Unlock()
		return
	}
	fx, lanesChanged, over := e.collect()
	if lanesChanged {
		defer e.root.Send(e.pid, &railsChanged{})
	}
	if len(fx) == 0 {
		return
	}
	e.carryOut(fx)
	if over != nil { // the session has closed itself, because the peer violated the protocol
		e.end(over)
	}
	e.mu.Lock()
	for i := range fx {
		if f := &fx[i]; f.Kind == session.Completed {
			e.recycle(f.Op)
		}
	}
	if cap(fx) <= maxSpare && len(e.spare) < maxSpares {
		clear(fx)
		e.spare = append(e.spare, fx[:0])
	}
	e.mu.Unlock()
}

// collect takes the session's effects, does their bookkeeping, and releases the lock. over is set if the session has closed itself.
func (e *Endpoint) collect() (fx []session.Effect, lanesChanged bool, over error) {
	defer e.unlock()
	if e.consumed.Load() > 0 { // a load is much cheaper than a swap, and usually finds 0
		e.s.Consumed(e.m.now(), e.consumed.Swap(0))
	}
	if e.s.DeadlineMoved() {
		e.arm()
	}
	lanesChanged = e.laneWatch.active() && e.laneWatch.fire(e.m.now(), e.s)
	if !e.s.HasEffects() {
		return nil, lanesChanged, nil
	}
	var next []session.Effect
	if k := len(e.spare) - 1; k >= 0 {
		next, e.spare = e.spare[k], e.spare[:k]
	}
	fx = e.s.Effects(next)
	for i := range fx {
		switch f := &fx[i]; f.Kind {
		case session.Completed:
			e.ops.closed(f.Op)
			if e.completeUnderLock(f) {
				f.Kind = session.Nothing
			}
		case session.Offered:
			e.retainForMiddleware(f.Op)
		case session.Undelivered:
			if e.keepUndelivered(f) {
				f.Kind = session.Nothing
			}
		case session.Quiet:
			e.links.removeAttached(linkOf(f.Gen))
		default: // no bookkeeping
		}
	}
	if !e.life.ended() {
		over = e.s.Closed()
	}
	return fx, lanesChanged, over
}

// alarm is the one timer for all of the session's deadlines.
//
// Owner: Endpoint.mu.
type alarm struct {
	timer *time.Timer
	at    time.Duration // when the timer fires, or 0 if it is not set
}

// earlyTick is by how much the timer may precede the deadline. Under steady traffic one early tick is cheaper than moving the timer for
// each request. A node with many peers would otherwise pay one for nearly every request.
const earlyTick = 5 * time.Millisecond

// covers reports whether the timer fires at the deadline, or shortly before.
func (a *alarm) covers(deadline time.Duration) bool {
	return a.at != 0 && a.at <= deadline && deadline-a.at <= earlyTick
}

func (a *alarm) set(now, deadline time.Duration, e *Endpoint) {
	a.at = deadline
	if wait := max(deadline-now, 0); a.timer == nil {
		a.timer = time.AfterFunc(wait, e.tick)
	} else {
		a.timer.Reset(wait)
	}
}

func (a *alarm) fired() { a.at = 0 }

func (a *alarm) stop() {
	if a.timer != nil {
		a.timer.Stop()
	}
}

// arm sets the alarm for the session's next deadline. Called with the lock held.
func (e *Endpoint) arm() {
	if deadline := e.s.Deadline(); deadline != 0 && !e.alarm.covers(deadline) && !e.life.ended() {
		e.alarm.set(e.m.now(), deadline, e)
	}
}

// tick handles the session's deadlines. It yields first: Go runs a timer's goroutine ahead of the readers that wait for a CPU, and they
// may have the answers that the session is about to miss (rule 32).
func (e *Endpoint) tick() {
	e.m.noteLag(runqueue.Lag())
	e.mu.Lock()
	defer e.release()
	now := e.m.now()
	for g := e.s.SocketWanted(now); g != nil; g = e.s.SocketWanted(now) {
		linkOf(g).reportSocket()
		now = e.m.now()
	}
	e.checks++
	e.alarm.fired()
	e.s.Tick(now)
	e.arm()
}
