package main

import (
	"context"
	"strconv"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/scheduler"

	"railyard/actors"
)

// prompt bounds the wait for a turn. All slow handlers of one run together take less.
const prompt = 2 * time.Second

// order is what a request tells a subject to do.
type order struct {
	verb       string
	wait, work time.Duration // the time in Await, and in the actor
}

// subjectPlan describes the actors that take one name in turn.
type subjectPlan struct {
	*trial
	sink, next        *actor.PID // they get what timers send, and forwarded requests
	starting, closing time.Duration
	child             time.Duration // how long a child takes to stop; there is none if it is negative
	sender            string        // what sends from another goroutine

	// Owner: trial.mu.
	orders map[int]order // by the number of their probe
	awaits []*await
}

// body is one actor, across its restarts. Owner: trial.mu.
type body struct {
	inHandler bool
	stopped   bool
	current   *incarnation
}

// incarnation is the actor under test, and the oracle's record of it. Owner: trial.mu, except for turns.
type incarnation struct {
	*subjectPlan
	body    *body
	history []string
	failed  bool // its supervisor has yet to decide
	ending  bool
	turns   int // not synchronized, for the race detector
	kept    []*actor.MessageEnvelope
}

// await is the history of one Await.
type await struct {
	of        *incarnation
	ready     time.Time
	continued int
}

func (i *incarnation) turn(what string, handler func()) {
	i.locked(func() {
		i.history = append(i.history, what)
		i.check(!i.body.inHandler, "%s runs beside another handler of its actor: %v", what, i.history)
		i.body.inHandler = true
	})
	i.turns++
	returned := false
	defer i.locked(func() { i.body.inHandler, i.failed = false, i.failed || !returned })
	handler()
	returned = true
}

func (i *incarnation) Receive(c actor.Context) {
	switch m := c.Message().(type) {
	case *actor.Started:
		i.locked(func() {
			i.body.current = i
			i.check(!i.body.stopped, "an actor is started again after Stopped")
		})
		i.turn("Started", func() { i.start(c) })
	case *actor.Restarting, *actor.Stopping:
		i.locked(func() { i.ending = true })
		i.turn("Stopping or Restarting", func() { i.await(c, 0, func() {}) })
	case *actor.Stopped:
		i.locked(func() { i.body.stopped = true })
		i.turn("Stopped", func() {
			time.Sleep(i.closing)
			i.await(c, 0, func() {})
		})
		i.lose()
	case dispatch:
		i.turn("dispatch", func() {
			for _, request := range i.kept {
				c.RequestWithCustomSender(i.next, request.Message, request.Sender)
			}
			i.kept = nil
		})
	case []byte:
		i.turn("request "+string(m), func() { i.obey(c, m) })
	}
	if _, restarting := c.Message().(*actor.Restarting); restarting {
		i.lose()
	}
}

// dispatch tells a subject to pass on the requests that it has kept.
type dispatch struct{}

func (i *incarnation) start(c actor.Context) {
	switch i.sender { // before the child exists, and without the oracle's lock, which would hide a race
	case "timer":
		scheduler.NewTimerScheduler(c).SendOnce(time.Second, i.sink, 0)
	case "goroutine":
		go func() {
			time.Sleep(time.Second)
			c.Send(i.sink, 0)
		}()
	}
	if i.child >= 0 {
		c.Spawn(actor.PropsFromFunc(func(c actor.Context) {
			switch c.Message().(type) {
			case *actor.Stopping:
				time.Sleep(i.child)
			case string:
				panic("as requested")
			}
		}))
	}
	if i.starting > 0 {
		i.await(c, i.starting/2, func() {})
		time.Sleep(i.starting)
	}
}

// lose fails the requests that an ending incarnation has kept, since Railyard cannot know that no goroutine will answer them.
func (i *incarnation) lose() {
	for _, request := range i.kept {
		if request.Sender != nil {
			i.cluster.Node(1).System.Root.Send(request.Sender, &actor.DeadLetterResponse{})
		}
	}
	i.kept = nil
}

func (i *incarnation) obey(c actor.Context, request []byte) {
	number, _ := strconv.Atoi(string(request))
	var o order
	var p *probe
	var ending bool
	i.locked(func() { o, p, ending = i.orders[number], i.probes[number], i.ending; p.runs++ })
	reply := func() {
		time.Sleep(o.work)
		i.locked(func() { p.replied = time.Now() })
		c.Respond(request)
	}
	fail := func() { panic("as requested") }
	switch o.verb {
	case "panic":
		fail()
	case "await":
		i.await(c, o.wait, reply)
	case "await twice":
		i.await(c, o.wait, func() { i.await(c, o.wait, reply) })
	case "await and panic":
		i.await(c, o.wait, fail)
		i.await(c, o.wait, fail)
	case "await and forward":
		i.await(c, o.wait, func() { c.Forward(i.next) })
	case "keep":
		if i.kept = append(i.kept, &actor.MessageEnvelope{Message: request, Sender: c.Sender()}); ending {
			i.lose()
		}
		c.Send(c.Self(), dispatch{})
	case "fail child":
		for _, child := range c.Children() {
			c.Send(child, "fail")
		}
		reply()
	case "loop":
		reply()
		for range 3 {
			i.loop(c, time.Now().Add(2*prompt))
		}
	default:
		reply()
	}
}

// loop keeps a continuation waiting at all times. Messages must still get their turns.
func (i *incarnation) loop(c actor.Context, until time.Time) {
	i.await(c, 0, func() {
		if time.Sleep(10 * time.Millisecond); time.Now().Before(until) {
			i.loop(c, until)
		}
	})
}

func (i *incarnation) await(c actor.Context, wait time.Duration, then func()) {
	a, sender := &await{of: i}, c.Sender()
	request, _ := c.Message().([]byte)
	i.locked(func() { i.awaits = append(i.awaits, a) })
	actors.Await(c, func(ctx context.Context) (int, error) {
		select {
		case <-time.After(wait):
		case <-ctx.Done():
		}
		i.locked(func() { a.ready = time.Now() })
		return 0, nil
	}, func(int, error) {
		now, _ := c.Message().([]byte)
		i.locked(func() {
			a.continued++
			i.check(!i.ending, "a continuation runs after Stopping or Restarting: %v", i.history)
			i.check(!i.failed, "a continuation runs after a panic: %v", i.history)
			i.check(a.continued == 1, "a continuation runs twice: %v", i.history)
			i.check(time.Since(a.ready) <= prompt, "a continuation runs %v late: %v", time.Since(a.ready), i.history)
			i.check(string(now) == string(request) && c.Sender() == sender, "the continuation of %q has the message %q", request, now)
		})
		i.turn("continuation of "+string(request), then)
	})
}

func napping(d time.Duration) func(context.Context) (int, error) {
	return func(context.Context) (int, error) { time.Sleep(d); return 0, nil }
}
