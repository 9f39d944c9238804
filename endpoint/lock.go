package endpoint

import (
	"time"

	"railyard/endpoint/session"
)

// locked runs f on the session, and then carries out what it asks for.
func (e *Endpoint) locked(f func(now time.Duration)) {
	e.mu.Lock()
	defer e.release()
	f(e.m.now())
}

// look runs f with the lock held, where f asks the session for nothing that has to be carried out.
func (e *Endpoint) look(f func()) {
	e.mu.Lock()
	defer e.unlock()
	f()
}

// unlock gives the lock back. It must be deferred directly: then it also takes a panic of what was done under the lock.
func (e *Endpoint) unlock() {
	if bug := recover(); bug != nil {
		e.breakDown(bug)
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
			e.breakDown(bug)
		} else {
			e.mu.Unlock()
		}
	}()
	e.conditions.evaluate(e.m.now())
}

// The lists of effects that are kept for the next ones: how many, one for each who may be carrying some out, and how long.
const (
	maxSpares = 4
	maxSpare  = 4096
)

// release is unlock, and carries the session's effects out.
func (e *Endpoint) release() {
	if bug := recover(); bug != nil {
		e.breakDown(bug)
		return
	}
	if s := e.s; s != nil && s.Content() && e.consumed.Load() == 0 && !e.laneWatch.active() { // as after most calls; a bug cannot show here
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
	if over != nil { // the session itself found that the peer breaks the protocol
		e.end(over)
	}
	e.mu.Lock()
	for i := range fx {
		if f := &fx[i]; f.Kind == session.Completed {
			e.reuse(f.Op)
		}
	}
	if cap(fx) <= maxSpare && len(e.spare) < maxSpares {
		clear(fx)
		e.spare = append(e.spare, fx[:0])
	}
	e.mu.Unlock()
}

// collect takes what the session asks for, and gives the lock back. over: the session has closed itself.
func (e *Endpoint) collect() (fx []session.Effect, lanesChanged bool, over error) {
	defer e.unlock()
	if e.consumed.Load() > 0 { // looked at first: to swap is dear, and mostly there is nothing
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
			e.ops.open.remove(f.Op)
			if e.endAtOnce(f) {
				f.Kind = session.Nothing
			}
		case session.Quiet:
			c := f.Gen.User.(*carrier)
			delete(e.carriers, pendingKey{c.rail, c.generation})
		default: // nothing to remember
		}
	}
	if !e.life.ended() {
		over = e.s.Closed()
	}
	return fx, lanesChanged, over
}
