package history

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"railyard/actors/durable"
	"railyard/rma"
)

const regulars, visitors = 6, 3

// Regulars use the lasting and the passing accounts, and close only the passing ones. Visitors have accounts of their own.
var (
	lasting = []string{"a0", "a1", "a2"}
	passing = []string{"p0", "p1"}
)

// request is what a customer wants. A read has no op.
type request struct {
	account, op, key string
	message          durable.Message[account, place]
}

// call is one Ask or AskOnce, as its customer has seen it.
type call struct {
	request
	began, ended        time.Time
	firstTick, lastTick int
	// patience is the time to its deadline.
	patience time.Duration
	place    place
	err      error
}

// refused reports whether the grain has answered with an error.
func (c *call) refused() bool {
	_, final := errors.AsType[*durable.Error](c.err)
	return final
}

func (c *call) answer() string {
	if c.err != nil {
		return c.err.Error()
	}
	return fmt.Sprint(c.place)
}

func (c *call) answered() bool { return c.err == nil || c.refused() }

func (c *call) mayHaveRun() bool {
	return c.err == nil || !c.refused() && errors.Is(c.err, rma.ErrOutcomeUnknown)
}

// customer belongs to one goroutine.
type customer struct {
	*run
	dice
	name string
	ops  int
	// visits counts the accounts that a visitor has opened before the rest, and not yet again after it.
	visits int
	rested bool
}

func (r *run) startCustomers() {
	for i := range regulars + visitors {
		c := &customer{run: r, dice: newDice(uint64(r.course.roll(1<<30)), 0), name: fmt.Sprint("c", i)}
		r.customers.Go(func() {
			for !r.over.Load() {
				switch {
				case r.resting.Load():
					time.Sleep(100 * ms)
					c.rested = true
				case i < regulars:
					c.doBusiness()
				default:
					c.visit()
				}
			}
		})
	}
}

func (c *customer) nextOp() string {
	c.ops++
	return fmt.Sprint(c.name, ".", c.ops)
}

// choose returns any request but a closing.
func (c *customer) choose(account string) request {
	q := request{account: account, op: c.nextOp()}
	switch n := c.roll(20); {
	case n < 8:
		q.message = transfer{Op: q.op, To: c.pick(slices.Concat(lasting, passing)...), Cents: 1 + c.roll(500), Panic: c.roll(20) == 0}
	case n < 11:
		q.message = hold{Op: q.op, Cents: 1 + c.roll(20), Time: c.upTo(c.pick(time.Second, maxHold))}
	case n < 13:
		q.message = amend{Op: q.op, Time: c.pick(0, c.upTo(maxHold))}
	default:
		q.op, q.message = "", look{}
	}
	return q
}

func (c *customer) closing(account string) request {
	op := c.nextOp()
	return request{account: account, op: op, message: closing{Op: op}}
}

func (c *customer) doBusiness() {
	q := c.choose(c.pick(slices.Concat(lasting, passing)...))
	if slices.Contains(passing, q.account) && c.roll(8) == 0 {
		q = c.closing(q.account)
	}
	c.submit(c.pick(c.seats...), q)
	time.Sleep(c.upTo(c.pick(10*ms, 2*time.Second)))
}

// visit opens an account at one cluster and reads it at the other, whose activation so keeps an account that is then closed. After the rest
// it opens those again, whose rows have gone. The visits are short and alike, so their versions would meet if they began anew.
func (c *customer) visit() {
	if !c.rested {
		c.visits++
	}
	account := fmt.Sprint(c.name, "-", c.visits)
	pause := c.upTo(4 * time.Second)
	if c.rested && c.visits > 0 { // before the storm ends the other cluster's activations
		c.visits, pause = c.visits-1, 0
	}
	home, away := c.seats[len(c.seats)-1], c.pick(c.seats[:members]...)
	if c.roll(4) == 0 {
		home, away = away, home
	}
	for range c.pick(1, 1, 1, 3) {
		c.submit(home, c.choose(account))
	}
	c.submit(away, request{account: account, message: look{}})
	c.submit(home, c.closing(account))
	time.Sleep(pause)
}

// submit makes a call, which may have a key. It may use that key again later, but only while the account must still know it.
func (c *customer) submit(at seat, q request) {
	if q.op != "" && c.roll(2) == 0 {
		q.key = "key of " + q.op
	}
	patience := func() time.Duration { return c.pick(c.upTo(30*ms), 3*time.Second, 10*time.Second, 30*time.Second) }
	first := c.ask(at, q, patience())
	if q.key == "" || c.roll(2) == 0 && first.err == nil {
		return
	}
	known := time.Minute
	if c.keepKeys > 0 {
		known = c.keepKeys
	}
	if !slices.Contains(lasting, q.account) {
		known = min(known, c.keep)
	}
	if c.roll(8) == 0 {
		q.op = c.nextOp()
		q.message = hold{Op: q.op, Cents: 1}
	}
	s, pause, limit := c.pick(c.seats...), c.upTo(min(known, 20*time.Second)), patience()
	c.customers.Go(func() {
		time.Sleep(pause)
		if left := known - time.Since(first.began) - ms; left > 0 && !c.over.Load() {
			c.count("repeated key")
			c.ask(s, q, min(limit, left))
		}
	})
}

func (r *run) ask(s seat, q request, patience time.Duration) *call {
	p := r.at(s)
	ctx, cancel := context.WithTimeout(p.life, patience)
	defer cancel()
	c := &call{request: q, began: time.Now(), patience: patience}
	r.mu.Lock()
	r.ticks++
	c.firstTick, r.calls = r.ticks, append(r.calls, c)
	r.mu.Unlock()
	if accounts := r.releases[1].accounts; q.key == "" {
		c.place, c.err = accounts.Ask(ctx, p.node, q.account, q.message)
	} else {
		c.place, c.err = accounts.AskOnce(ctx, p.node, q.account, q.key, q.message)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.ticks++
	c.lastTick, c.ended = r.ticks, time.Now()
	return c
}
