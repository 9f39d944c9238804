package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/internal/support/bubble"
	"railyard/internal/support/testenv"
	"railyard/rma"
)

// TestCancels checks that a handler which has opted in learns of a cancel within a round trip, and of a lost caller with its session.
// No other context ends, and nothing is left behind.
func TestCancels(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	for seed := range chosen.All() {
		t.Run(fmt.Sprint("seed", seed), func(t *testing.T) { bubble.Test(t, func(t *testing.T) { runCancels(t, seed) }) })
	}
}

// errandWork is how long an errand's handler works unless its context ends. It outlasts a session with a lost caller.
const errandWork = 3 * outageLimit

// errands is one seed's run. Node 0 makes all the calls.
type errands struct {
	*trial
	asker *actor.PID
	all   []*errand // Owner: trial.mu
}

// errand is one call. It passes a list of actors, of which each but the last forwards it, or makes a call of its own.
type errand struct {
	number int
	stops  []stop
	optIn  bool          // of the last actor; the others always do
	style  string        // how the last actor gets its context: "Await", "second Await" or "Context"
	answer string        // "at the end", or before its work by "Respond" or to a "copy" of the sender
	queued time.Duration // how long the last actor is busy before it takes the request

	// Owner of the rest: trial.mu.
	abandoned, began, ended time.Time // abandoned is when the caller canceled or was lost
	cause, result           error
}

type stop struct {
	pid      *actor.PID
	forwards bool
	process  *actorstest.Node
}

func (e *errand) String() string {
	var path []string
	for _, s := range e.stops {
		path = append(path, fmt.Sprintf("node %d (forwards: %t)", s.process.Index, s.forwards))
	}
	return fmt.Sprintf("errand %d (%s; opts in: %t; %s; answer: %s; queued for %s)", e.number, strings.Join(path, ", "), e.optIn, e.style,
		e.answer, e.queued)
}

func runCancels(t *testing.T, seed uint64) {
	x := &errands{trial: &trial{t: t, rng: rand.New(rand.NewPCG(seed, 96))}}
	x.delay = choose(x.trial, 200*time.Microsecond, 2*time.Millisecond, 20*time.Millisecond)
	x.cluster = actorstest.New(t, nodes, actorstest.Links(x.delay, 0), actorstest.Configure(func(_ int, c *actors.Config) {
		c.MaxMessage, c.Window, c.OutageLimit = maxMessage, window, outageLimit
	}))
	for i := range nodes {
		_, err := x.cluster.Node(i).Connect(t.Context(), x.cluster.Node((i+1)%nodes).Address())
		require.NoError(t, err)
	}
	x.asker = x.cluster.Node(0).System.Root.Spawn(actor.PropsFromFunc(func(c actor.Context) {
		if a, ok := c.Message().(*actors.Answer); ok {
			x.locked(func() { a.Tag.(*errand).result = a.Err })
		}
	}))
	time.Sleep(time.Second)
	for range 3 {
		x.cancelSome()
	}
	x.loseCaller()
}

// cancelSome makes calls, and cancels most of them, while they are on their way, queued or running.
func (x *errands) cancelSome() {
	jammed := x.rng.IntN(3) == 0
	var list []*errand
	for range 12 {
		e := x.newErrand(0)
		ctx, cancel := context.WithCancel(context.Background())
		defer cancel()
		wait := choose(x.trial, time.Nanosecond, x.delay+1, 2*x.delay+1, 3*x.delay+1, 900*time.Millisecond, 1500*time.Millisecond, time.Hour)
		timer := time.AfterFunc(wait, func() {
			x.locked(func() { e.abandoned = time.Now() })
			cancel()
		})
		defer timer.Stop()
		x.call(ctx, e)
		list = append(list, e)
	}
	if jammed {
		time.Sleep(500 * time.Millisecond)
		defer x.fillWindows()()
	}
	time.Sleep(errandWork + 5*time.Second)
	for _, e := range list {
		x.judge(e, actors.ErrCallerCanceled, 2*x.delay*time.Duration(len(e.stops)))
	}
	x.checkLeaks()
}

// loseCaller ends node 0's sessions while its calls, which have no deadline, are queued or running.
func (x *errands) loseCaller() {
	var list []*errand
	for range 12 {
		e := x.newErrand(1)
		x.call(context.Background(), e)
		list = append(list, e)
	}
	time.Sleep(500 * time.Millisecond)
	x.locked(func() {
		for _, e := range list {
			e.abandoned = time.Now()
		}
	})
	choose(x.trial, func() { x.cluster.Kill(0) }, func() { x.cluster.Partition(0) })()
	time.Sleep(errandWork + 5*time.Second)
	for _, e := range list {
		x.judge(e, rma.ErrEndpointDown, 2*outageLimit)
	}
	x.checkLeaks()
}

// newErrand spawns the actors of a random errand, on the nodes from firstNode on.
func (x *errands) newErrand(firstNode int) *errand {
	e := &errand{
		optIn: x.rng.IntN(4) > 0, style: choose(x.trial, "Await", "second Await", "Context"),
		answer: choose(x.trial, "at the end", "at the end", "at the end", "Respond", "copy"), queued: choose(x.trial, 0, 0, time.Second),
	}
	for i := range choose(x.trial, 1, 1, 2, 3) {
		n := x.cluster.Node(firstNode + x.rng.IntN(nodes-firstNode))
		pid := n.System.Root.Spawn(actor.PropsFromFunc(func(c actor.Context) { x.receive(c, e, i) }))
		e.stops = append(e.stops, stop{pid: pid, forwards: x.rng.IntN(2) == 0, process: n})
	}
	last := e.stops[len(e.stops)-1]
	last.process.System.Root.Send(last.pid, e.queued)
	x.locked(func() {
		e.number = len(x.all)
		x.all = append(x.all, e)
	})
	return e
}

func (s stop) address() *actor.PID { return s.process.PID(s.pid.Id) }

func (x *errands) call(ctx context.Context, e *errand) {
	from, request := x.cluster.Node(0), []byte(strconv.Itoa(e.number))
	if x.rng.IntN(2) == 0 {
		require.NoError(x.t, from.AskAsync(ctx, e.stops[0].address(), request, x.asker, e))
		return
	}
	go func() {
		_, err := from.Ask(ctx, e.stops[0].address(), request)
		x.locked(func() { e.result = err })
	}()
}

func (x *errands) receive(c actor.Context, e *errand, position int) {
	request, ok := c.Message().([]byte)
	switch pause, busy := c.Message().(time.Duration); {
	case busy:
		time.Sleep(pause)
	case !ok:
	case position == len(e.stops)-1:
		x.serve(c, e)
	case e.stops[position].forwards:
		c.Forward(e.stops[position+1].address())
	default:
		actors.Await(actors.Cancelable(c), func(ctx context.Context) (any, error) {
			return actors.NodeOf(c).Ask(ctx, e.stops[position+1].address(), request)
		}, func(_ any, err error) {
			if err == nil {
				c.Respond(nil)
			}
		})
	}
}

// serve is the handler of an errand's last actor.
func (x *errands) serve(c actor.Context, e *errand) {
	if e.optIn {
		c = actors.Cancelable(c)
	}
	work := func(ctx context.Context) (any, error) {
		x.locked(func() { e.began = time.Now() })
		select {
		case <-ctx.Done():
		case <-time.After(errandWork):
		}
		x.locked(func() { e.ended, e.cause = time.Now(), context.Cause(ctx) })
		return nil, ctx.Err()
	}
	finish := func(_ any, err error) {
		if e.answer == "at the end" && err == nil {
			c.Respond(nil)
		}
	}
	answerEarly := func() {
		switch e.answer {
		case "Respond":
			c.Respond(nil)
		case "copy":
			c.Send(actor.NewPID(c.Sender().Address, c.Sender().Id), []byte{})
		}
	}
	switch e.style {
	case "Await":
		actors.Await(c, work, finish)
		answerEarly()
	case "second Await":
		actors.Await(c, func(context.Context) (any, error) { return nil, nil }, func(any, error) {
			if e.answer == "Respond" {
				answerEarly()
			}
			actors.Await(c, work, finish)
			if e.answer == "copy" {
				answerEarly()
			}
		})
	default:
		ctx, cancel := actors.Context(c)
		defer cancel()
		answerEarly()
		finish(work(ctx))
	}
}

// fillWindows leaves node 0 without credit at the other nodes, until the result is called.
func (x *errands) fillWindows() (resume func()) {
	resumed := make(chan struct{})
	for i := 1; i < nodes; i++ {
		for range 8 {
			to := x.cluster.Node(i)
			hung := to.PID(to.System.Root.Spawn(actor.PropsFromFunc(func(actor.Context) { <-resumed })).Id)
			for size := maxMessage / 2; size > 0; {
				if x.cluster.Node(0).Send(x.within(0), hung, make([]byte, size)) != nil {
					size /= 4
				}
			}
		}
	}
	return func() {
		close(resumed)
		time.Sleep(time.Second)
	}
}

// judge checks what an errand's last handler has seen. It had to learn of want within limit, unless it was still busy then.
func (x *errands) judge(e *errand, want error, limit time.Duration) {
	x.mu.Lock()
	defer x.mu.Unlock()
	early := e.answer != "at the end"
	switch {
	case e.began.IsZero():
		x.check(!e.abandoned.IsZero(), "%v never ran", e)
	case e.ended.IsZero():
		x.check(false, "%v is still running", e)
	case !e.optIn, e.abandoned.IsZero():
		x.check(e.cause == nil, "%v was not to be canceled, and ended with: %v", e, e.cause)
	case early:
		// Its context may have ended before the answer, which is at the moment when the work begins.
		before := e.ended.Equal(e.began) && (e.style != "second Await" || e.answer != "Respond")
		x.check(e.cause == nil || before, "%v was canceled after its answer: %v", e, e.cause)
	default:
		// An actor that makes a call of its own passes on a lost session as a cancel.
		chained := errors.Is(e.cause, actors.ErrCallerCanceled) && e.hasChain()
		x.check(errors.Is(e.cause, want) || chained, "%v was abandoned at %s, and ended with: %v", e, clock(e.abandoned), e.cause)
		x.check(!e.ended.Before(e.abandoned), "%v was canceled before its caller gave up", e)
		x.check(!e.ended.After(e.abandoned.Add(limit)) || e.ended.Equal(e.began), "%v learned of its cancel after %s", e, e.ended.Sub(e.abandoned))
	}
	if errors.Is(want, actors.ErrCallerCanceled) && !e.began.IsZero() && e.result != nil {
		x.check(!e.abandoned.IsZero() && errors.Is(e.result, rma.ErrOutcomeUnknown), "%v ran, and its caller got: %v", e, e.result)
	}
}

func (e *errand) hasChain() bool {
	for _, s := range e.stops[:len(e.stops)-1] {
		if !s.forwards {
			return true
		}
	}
	return false
}

// checkLeaks runs when all work has ended. No goroutine may be left that follows a caller, or that runs an Await.
func (x *errands) checkLeaks() {
	stacks := make([]byte, 8<<20)
	stacks = stacks[:runtime.Stack(stacks, true)]
	for _, function := range []string{"followSession", "startTask"} {
		x.check(!strings.Contains(string(stacks), function), "a goroutine of %s is left", function)
	}
}
