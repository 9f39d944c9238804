package endpoint

import (
	"context"
	"slices"
	"time"

	"railyard/endpoint/flow/presence"
)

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
	for i := len(s.waiting) - 1; i >= 0; i-- {
		c := s.waiting[i]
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
