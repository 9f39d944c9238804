package steering

import (
	"time"

	"railyard/internal/support/events"
)

// clock runs events in the order of their virtual time.
type clock struct {
	now    time.Duration
	events events.Queue[event]
	links  []*link
}

// event calls run, or else expires timer.
type event struct {
	run   func()
	timer *timer
}

func (c *clock) after(d time.Duration, run func()) { c.schedule(d, event{run: run}) }

// schedule appends the wakeups, which are most events. Packets wait in their links. That more than halves the cost of a run.
func (c *clock) schedule(d time.Duration, e event) {
	if d == wakeup {
		c.events.Append(c.now+d, e)
	} else {
		c.events.Push(c.now+max(d, 0), e)
	}
}

func (c *clock) runFor(d time.Duration) {
	for end := c.now + d; ; {
		at := min(end, c.events.Next())
		var first *link
		for _, l := range c.links {
			if l.nextAt < at {
				first, at = l, l.nextAt
			}
		}
		switch c.now = at; {
		case first != nil:
			first.deliver()
		case at == end:
			return
		default:
			c.events.Pop().happen(at)
		}
	}
}

func (e event) happen(at time.Duration) {
	if e.timer != nil {
		e.timer.expire(at)
	} else {
		e.run()
	}
}

// timer is a deadline that is cheap to postpone.
type timer struct {
	clock       *clock
	fire        func()
	due, queued time.Duration // 0: none
}

// set moves the deadline. 0 stops the timer.
func (t *timer) set(due time.Duration) {
	t.due = due
	if due == 0 || t.queued != 0 && t.queued <= due {
		return
	}
	t.queued = max(due, t.clock.now)
	t.clock.schedule(due-t.clock.now, event{timer: t})
}

// expire handles the event that was queued for a time.
func (t *timer) expire(at time.Duration) {
	if t.queued != at {
		return
	}
	t.queued = 0
	if t.due == 0 || t.due > at {
		t.set(t.due)
		return
	}
	t.due = 0
	t.fire()
}

func seconds(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }
