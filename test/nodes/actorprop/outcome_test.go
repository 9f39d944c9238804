package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/router"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/internal/support/bubble"
	"railyard/internal/support/errtext"
	"railyard/internal/support/testenv"
	"railyard/rma"
)

// TestOutcomes checks that each call ends with the right class, soon after its outcome is settled. Every call could wait for an hour.
func TestOutcomes(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	for seed := range chosen.All() {
		hung := time.AfterFunc(2*time.Minute, func() { panic(fmt.Sprintf("VIOLATION: seed %d does not end", seed)) })
		t.Run(fmt.Sprint("seed", seed), func(t *testing.T) { bubble.Test(t, func(t *testing.T) { runOutcomes(t, seed) }) })
		hung.Stop()
	}
}

// trial is one seed's run. Only the test's goroutine uses rng and names.
type trial struct {
	t       *testing.T
	rng     *rand.Rand
	cluster *actorstest.Cluster
	delay   time.Duration // of each link, one way
	names   int

	mu sync.Mutex
	// Owner of the rest, and of the probes: mu.
	probes   []*probe
	lastStop time.Time // of any worker or gateway
	failed   bool
	// The jobs of the writer.
	begun, written int
	lastWrite      time.Time
}

// probe is the history of one call. Its request is its number.
type probe struct {
	sent, handled, replied, ended time.Time // handled is the end of its last handler, and replied its first reply
	runs                          int
	err                           error
}

func choose[T any](x *trial, from ...T) T { return from[x.rng.IntN(len(from))] }

func runOutcomes(t *testing.T, seed uint64) {
	x := &trial{t: t, rng: rand.New(rand.NewPCG(seed, 49))}
	x.delay = choose(x, 200*time.Microsecond, 2*time.Millisecond)
	kinds := map[string]*actor.Props{writers: x.writer()}
	x.cluster = actorstest.New(t, nodes, actorstest.Links(x.delay, 0), actorstest.Configure(func(_ int, c *actors.Config) {
		c.MaxMessage, c.Window, c.OutageLimit, c.Kinds = maxMessage, window, outageLimit, kinds
	}))
	for i := range nodes {
		_, err := x.cluster.Node(i).Connect(t.Context(), x.cluster.Node((i+1)%nodes).Address())
		require.NoError(t, err)
	}
	time.Sleep(time.Second)
	for range 8 {
		choose(x, x.callPipeline, x.callPipeline, x.callPipeline, x.restartAsker, x.delayRequest, x.overloadRoutee)()
	}
	// These leave the cluster changed.
	choose(x, x.loseWorker, x.loseWorker, x.joinMember, x.shutDownUnderLoad, x.shutDownUnderLoad,
		x.shutDownAmongAwaits, x.shutDownAmongAwaits)()
}

func (x *trial) check(ok bool, format string, args ...any) {
	if !ok && !x.failed {
		x.failed = true
		x.t.Errorf("%s VIOLATION: %s", clock(time.Now()), fmt.Sprintf(format, args...))
	}
}

func (x *trial) locked(f func()) {
	x.mu.Lock()
	defer x.mu.Unlock()
	f()
}

func (x *trial) node() *actorstest.Node { return x.cluster.Node(x.rng.IntN(nodes)) }

func (x *trial) name() string {
	x.names++
	return fmt.Sprint("actor", x.names)
}

// within returns a context that is canceled after two minutes at most, so that a call which would wait for its hour is reported sooner.
func (x *trial) within(d time.Duration) context.Context {
	ctx, done := context.WithTimeout(context.Background(), d)
	limit := time.AfterFunc(2*time.Minute, done)
	x.t.Cleanup(func() {
		limit.Stop()
		done()
	})
	return ctx
}

func deciding(d actor.Directive) actor.DeciderFunc { return func(any) actor.Directive { return d } }

func (x *trial) restartingStrategy() actor.SupervisorStrategy {
	return choose(x, actor.NewOneForOneStrategy(100, time.Second, actor.DefaultDecider), actor.NewRestartingStrategy(),
		actor.NewAllForOneStrategy(100, time.Second, actor.DefaultDecider), actor.NewExponentialBackoffStrategy(time.Second, time.Millisecond))
}

func (x *trial) anyStrategy() actor.SupervisorStrategy {
	return choose(x, x.restartingStrategy(), x.restartingStrategy(), actor.NewOneForOneStrategy(1, time.Minute, actor.DefaultDecider),
		actor.NewOneForOneStrategy(1, 0, deciding(actor.StopDirective)), actor.NewAllForOneStrategy(1, 0, deciding(actor.StopDirective)),
		actor.NewOneForOneStrategy(1, 0, deciding(actor.ResumeDirective)), actor.NewOneForOneStrategy(1, 0, deciding(actor.EscalateDirective)))
}

// supervised spawns the actors as siblings under a strategy, and returns their ids.
func (x *trial) supervised(n *actorstest.Node, strategy actor.SupervisorStrategy, children ...*actor.Props) (ids []string) {
	spawned, once := make(chan struct{}), new(sync.Once)
	n.System.Root.Spawn(actor.PropsFromFunc(func(c actor.Context) {
		once.Do(func() {
			for _, props := range children {
				ids = append(ids, c.Spawn(props).Id)
			}
			close(spawned)
		})
	}, actor.WithSupervisor(strategy)))
	<-spawned
	return ids
}

func (x *trial) mailbox() actor.PropsOption {
	return actor.WithMailbox(choose(x, actor.Unbounded(), actor.Unbounded(), actors.Mailbox(), actor.UnboundedPriority(), actor.Bounded(64),
		func() actor.Mailbox { return &struct{ actor.Mailbox }{actor.Unbounded()()} }))
}

// handling returns an actor that records each request, and has handle serve it. It reports whether it has replied.
func (x *trial) handling(handle func(c actor.Context, request []byte) (replied bool)) actor.ReceiveFunc {
	return func(c actor.Context) {
		switch m := c.Message().(type) {
		case *actor.Stopped:
			x.locked(func() { x.lastStop = time.Now() })
		case []byte:
			id, _ := strconv.Atoi(string(m))
			var p *probe
			x.locked(func() { p = x.probes[id]; p.runs++ })
			replied := false
			defer x.locked(func() {
				p.handled = time.Now()
				if replied && p.replied.IsZero() {
					p.replied = p.handled
				}
			})
			replied = handle(c, m)
		}
	}
}

func (x *trial) workerActor() actor.ReceiveFunc {
	work, behavior := choose(x, 0, 10*time.Millisecond), choose(x, "reply", "nil", "error", "panic", "stop", "poison", "reply and panic")
	return x.handling(func(c actor.Context, request []byte) bool {
		time.Sleep(work)
		switch behavior {
		case "nil":
			c.Respond(nil)
		case "error":
			c.Respond(errOracle)
		case "panic":
			panic("as requested")
		case "stop":
			defer c.Stop(c.Self())
			c.Respond(request)
		case "poison":
			defer c.Poison(c.Self())
			c.Respond(request)
		case "reply and panic":
			c.Respond(request)
			id, _ := strconv.Atoi(string(request))
			x.locked(func() {
				if p := x.probes[id]; p.replied.IsZero() {
					p.replied = time.Now()
				}
			})
			panic("as requested")
		default:
			c.Respond(request)
		}
		return true
	})
}

// stage is a target, and what is behind it.
type stage struct {
	node *actorstest.Node
	id   string
	// relayed is set if a router of another node than the caller's may send the request on to a further node.
	relayed bool
	plan    string
}

func (s stage) pid() *actor.PID { return s.node.PID(s.id) }

// build returns a random tree of gateways and routers that ends in workers and absent actors.
func (x *trial) build(caller *actorstest.Node, depth int) stage {
	s := stage{node: x.node(), id: x.name()}
	kind := choose(x, "worker", "worker", "absent", "pool", "gateway", "gateway", "group", "group")
	if depth == 0 {
		kind = choose(x, "worker", "worker", "absent", "pool")
	}
	s.plan = fmt.Sprint(kind, "@", s.node.Index)
	switch kind {
	case "worker":
		s.id = x.supervised(s.node, x.anyStrategy(), actor.PropsFromFunc(x.workerActor(), x.mailbox()))[0]
	case "gateway":
		next := x.build(caller, depth-1)
		s.plan += "(" + next.plan + ")"
		forward := x.handling(func(c actor.Context, _ []byte) bool { c.Forward(next.pid()); return false })
		s.id = x.supervised(s.node, x.anyStrategy(), actor.PropsFromFunc(forward, x.mailbox()))[0]
	case "pool": // a pool whose routees have all stopped panics in protoactor, so these only restart
		reply := x.handling(func(c actor.Context, request []byte) bool { c.Respond(request); return true })
		fail := x.handling(func(actor.Context, []byte) bool { panic("as requested") })
		of := choose(x, router.NewRoundRobinPool, router.NewRandomPool, router.NewBroadcastPool)
		s.id = s.node.System.Root.Spawn(of(2, actor.WithFunc(choose(x, reply, fail)), x.mailbox())).Id
	case "group":
		a, b := x.build(caller, depth-1), x.build(caller, depth-1)
		s.plan += "(" + a.plan + ", " + b.plan + ")"
		s.relayed = a.relayed || b.relayed || s.node != caller && (a.node != s.node || b.node != s.node)
		of := choose(x, router.NewRoundRobinGroup, router.NewRandomGroup, router.NewBroadcastGroup, router.NewBroadcastGroup)
		s.id = s.node.System.Root.Spawn(of(a.pid(), b.pid())).Id
	}
	return s
}

// call makes a call in either form, with a deadline of an hour, and calls done when it has ended.
func (x *trial) call(from *actorstest.Node, to *actor.PID, done func()) *probe {
	p, ctx := &probe{sent: time.Now()}, x.within(time.Hour)
	var request []byte
	x.locked(func() { request, x.probes = []byte(strconv.Itoa(len(x.probes))), append(x.probes, p) })
	end := func(err error) {
		x.locked(func() { p.ended, p.err = time.Now(), err })
		done()
	}
	if x.rng.IntN(2) == 0 {
		go func() {
			_, err := actors.Ask[[]byte](ctx, from.Node, to, request)
			end(err)
		}()
		return p
	}
	self := from.System.Root.Spawn(actor.PropsFromFunc(func(c actor.Context) {
		if a, ok := c.Message().(*actors.Answer); ok {
			end(a.Err)
		}
	}))
	if err := from.AskAsync(ctx, to, request, self, nil); err != nil {
		end(err)
	}
	return p
}

func classOf(err error) string {
	switch {
	case errors.Is(err, rma.ErrOutcomeUnknown):
		return "unknown"
	case err == nil, errors.As(err, new(*actors.ReplyError)):
		return "answered"
	}
	return "did not run"
}

func latest(times ...time.Time) (last time.Time) {
	for _, t := range times {
		if t.After(last) {
			last = t
		}
	}
	return last
}

// callPipeline makes several calls at once to a random tree of actors.
func (x *trial) callPipeline() {
	const depth = 2
	from := x.node()
	s := x.build(from, x.rng.IntN(depth+1))
	var calls sync.WaitGroup
	var probes []*probe
	for range 1 + x.rng.IntN(4) {
		calls.Add(1)
		probes = append(probes, x.call(from, s.pid(), calls.Done))
	}
	calls.Wait()
	time.Sleep(time.Second) // for copies that are still on their way
	x.locked(func() {
		for _, p := range probes {
			x.check(errtext.Result(p.err) == nil, "%v", errtext.Result(p.err))
			class, settled := classOf(p.err), p.replied
			if settled.IsZero() {
				settled = latest(p.sent, p.handled, x.lastStop)
			}
			what := fmt.Sprintf("a call from node %d to %s ran %d times", from.Index, s.plan, p.runs)
			// An absent actor at the end of the tree is found out one link at a time. Then the report takes one more.
			x.check(p.ended.Sub(settled) <= (depth+2)*x.delay, "%s, and ended %v after it was settled: %v", what, p.ended.Sub(settled), p.err)
			x.check(class != "did not run" || p.runs == 0, "%s, and was reported as not run: %v", what, p.err)
			x.check(class == "did not run" || p.runs > 0 || s.relayed, "%s, and was not reported as not run: %v", what, p.err)
			x.check((class == "answered") != p.replied.IsZero(), "%s, answered: %t, and ended with: %v", what, !p.replied.IsZero(), p.err)
		}
	})
}

// loseWorker kills the node to which a gateway has forwarded a request, while that gateway lives or after it has left.
func (x *trial) loseWorker() {
	order := x.rng.Perm(nodes)
	from, via, at := x.cluster.Node(order[0]), x.cluster.Node(order[1]), x.cluster.Node(order[2])
	worker := at.System.Root.Spawn(actor.PropsFromFunc(x.handling(func(actor.Context, []byte) bool { return false })))
	forward := actor.PropsFromFunc(x.handling(func(c actor.Context, _ []byte) bool { c.Forward(at.PID(worker.Id)); return false }))
	gateway := via.System.Root.Spawn(choose(x, forward, router.NewRoundRobinGroup(at.PID(worker.Id))))
	ended := make(chan struct{})
	p := x.call(from, via.PID(gateway.Id), func() { close(ended) })
	time.Sleep(time.Second)
	if x.rng.IntN(2) == 0 {
		require.NoError(x.t, x.cluster.Stop(via.Index))
		time.Sleep(time.Second)
	}
	killed := time.Now()
	x.cluster.Kill(at.Index)
	<-ended
	x.locked(func() {
		x.check(!p.ended.Before(killed) && p.ended.Sub(killed) <= noticed && classOf(p.err) == "unknown",
			"a forwarded call ended %v after its worker's node was killed, with: %v", p.ended.Sub(killed), p.err)
	})
}
