package main

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/router"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/internal/support/bubble"
	"railyard/internal/support/errtext"
	"railyard/internal/support/raced"
	"railyard/internal/support/testenv"
)

// TestLives follows each incarnation of actors and routers that fail, stop and are replaced under the same name while they are called.
// They live on node 1.
func TestLives(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	for seed := range chosen.All() {
		hung := time.AfterFunc(2*time.Minute, func() { panic(fmt.Sprintf("VIOLATION: seed %d does not end", seed)) })
		t.Run(fmt.Sprint("seed", seed), func(t *testing.T) { bubble.Test(t, func(t *testing.T) { runLives(t, seed) }) })
		hung.Stop()
	}
}

func runLives(t *testing.T, seed uint64) {
	x := &trial{t: t, rng: rand.New(rand.NewPCG(seed, 64)), delay: time.Millisecond}
	slowRoot := x.rng.IntN(2) == 0
	x.cluster = actorstest.New(t, 2, actorstest.Rails(1), actorstest.Links(x.delay, 0), actorstest.Setup(func(n *actorstest.Node) {
		if slowRoot && n.Index == 1 {
			n.System.Root.WithSenderMiddleware(delaying(func(m *actor.MessageEnvelope) bool { return m.Sender.GetAddress() == n.Address() }))
		}
	}))
	_, err := x.cluster.Node(0).Connect(t.Context(), x.cluster.Node(1).Address())
	require.NoError(t, err)
	for range 4 {
		choose(x, x.reuseName, x.reuseName, x.reuseName, x.replacePool)()
	}
}

// delaying is sender middleware that holds some requests up, so that their target's name can change hands meanwhile.
func delaying(holds func(*actor.MessageEnvelope) bool) actor.SenderMiddleware {
	return func(next actor.SenderFunc) actor.SenderFunc {
		return func(c actor.SenderContext, to *actor.PID, m *actor.MessageEnvelope) {
			if _, request := m.Message.([]byte); request && holds(m) {
				time.Sleep(7 * time.Millisecond)
			}
			next(c, to, m)
		}
	}
}

func (x *trial) pause() {
	time.Sleep(choose(x, 0, 0, time.Millisecond, 5*time.Millisecond, 30*time.Millisecond))
}

// callers is a series of calls from both nodes.
type callers struct {
	*trial
	open   sync.WaitGroup
	probes []*probe
}

// call returns at once. The probe's request is the number of probes before it.
func (s *callers) call(id string) *probe {
	from, p, ctx := s.cluster.Node(s.rng.IntN(2)), &probe{sent: time.Now()}, s.within(time.Hour)
	var request []byte
	s.locked(func() { request, s.trial.probes = []byte(strconv.Itoa(len(s.trial.probes))), append(s.trial.probes, p) })
	s.probes = append(s.probes, p)
	s.open.Go(func() {
		var err error
		defer func() {
			value := recover()
			s.locked(func() {
				p.ended, p.err = time.Now(), err
				s.check(value == nil, "a call panics: %v", value)
				s.check(errtext.Result(err) == nil, "%v", errtext.Result(err))
			})
		}()
		_, err = from.Ask(ctx, s.cluster.Node(1).PID(id), request)
	})
	return p
}

// judge waits for the calls, and checks how and when they have ended.
func (s *callers) judge(within time.Duration) {
	s.open.Wait()
	time.Sleep(3 * prompt)
	s.locked(func() {
		for _, p := range s.probes {
			class, took := classOf(p.err), p.ended.Sub(p.sent)
			s.check(took <= within, "a call ran %d times, and ended after %v with: %v", p.runs, took, p.err)
			s.check(p.runs <= 1 && (class == "did not run") == (p.runs == 0), "a call ran %d times, and ended with: %v", p.runs, p.err)
			s.check((class == "answered") != p.replied.IsZero(), "a call was answered: %t, and ended with: %v", !p.replied.IsZero(), p.err)
		}
	})
}

type decorated struct{ actor.Context }

// extras returns one of the options that change how protoactor runs an actor.
func (p *subjectPlan) extras() actor.PropsOption {
	none := actor.WithOnInit()
	sending := none
	if p.sender == "" { // with sender middleware, a send from another goroutine is the program's own race
		sending = actor.WithSenderMiddleware(delaying(func(m *actor.MessageEnvelope) bool { return m.Sender != nil }))
	}
	return choose(p.trial, none, none, sending, sending,
		actor.WithReceiverMiddleware(func(next actor.ReceiverFunc) actor.ReceiverFunc { return next }),
		actor.WithContextDecorator(func(next actor.ContextDecoratorFunc) actor.ContextDecoratorFunc {
			return func(c actor.Context) actor.Context { return decorated{next(c)} }
		}))
}

// supervisor spawns an actor that runs the functions which it is sent, and takes a while to decide about its children.
func (p *subjectPlan) supervisor(directive actor.Directive, bodies *[]*body) *actor.PID {
	thinks := choose(p.trial, 0, 15*time.Millisecond)
	strategy := actor.NewOneForOneStrategy(100, time.Second, func(any) actor.Directive {
		time.Sleep(thinks)
		p.locked(func() {
			for _, b := range *bodies {
				if b.current != nil && directive == actor.ResumeDirective {
					b.current.failed = false
				}
			}
		})
		return directive
	})
	return p.cluster.Node(1).System.Root.Spawn(actor.PropsFromFunc(func(c actor.Context) {
		if f, ok := c.Message().(func(actor.Context)); ok {
			f(c)
		}
	}, actor.WithSupervisor(strategy)))
}

// lastStage returns an actor that gets forwarded requests. It has no hooks before that, and answers only every other request.
func (x *trial) lastStage() *actor.PID {
	return x.cluster.Node(1).System.Root.Spawn(actor.PropsFromFunc(func(c actor.Context) {
		if m, ok := c.Message().([]byte); ok {
			number, _ := strconv.Atoi(string(m))
			if number%2 == 0 {
				panic("as requested")
			}
			x.locked(func() { x.probes[number].replied = time.Now() })
			c.Respond(m)
		}
	}))
}

// reuseName gives orders to the actors that take one name in turn, each as soon as the name is free.
func (x *trial) reuseName() {
	const ms = time.Millisecond
	root, calls := x.cluster.Node(1).System.Root, &callers{trial: x}
	p := &subjectPlan{trial: x, sink: root.Spawn(actor.PropsFromFunc(func(actor.Context) {})), next: x.lastStage(), orders: map[int]order{},
		starting: choose(x, 0, 0, 20*ms), closing: choose(x, 0, 40*ms), child: choose(x, -1, 0, 40*ms), sender: choose(x, "", "timer", "goroutine")}
	var bodies []*body
	directive := choose(x, actor.RestartDirective, actor.RestartDirective, actor.ResumeDirective, actor.StopDirective)
	parent := p.supervisor(directive, &bodies)
	id := parent.Id + "/subject"
	// Protoactor can restart an actor that has stopped, and then sends to its name. That would wedge a successor which is being spawned.
	restarts := directive == actor.RestartDirective || x.rng.IntN(3) == 0
	spawn := func() {
		b := new(body)
		x.locked(func() { bodies = append(bodies, b) })
		props := actor.PropsFromProducer(func() actor.Actor { return &incarnation{subjectPlan: p, body: b} }, x.mailbox(), p.extras())
		if !restarts && x.rng.IntN(2) == 0 {
			props.Configure(actor.WithOnInit(func(actor.Context) { time.Sleep(12 * ms) }))
		}
		if directive != actor.ResumeDirective { // a child's failure becomes the subject's
			props.Configure(actor.WithSupervisor(actor.NewOneForOneStrategy(1, 0, func(any) actor.Directive {
				x.locked(func() { b.current.failed = true })
				return actor.EscalateDirective
			})))
		}
		root.Send(parent, func(c actor.Context) { _, _ = c.SpawnNamed(props, "subject") }) // the name may be taken
	}
	spawn()
	looped := false
	for range 16 {
		x.pause()
		switch step := choose(x, "call", "call", "call", "call", "call", "call", "stop", "spawn", "spawn", "restart"); {
		case step == "call":
			o := order{choose(x, "reply", "panic", "await", "await", "await twice", "await and panic", "await and forward", "keep", "fail child",
				"loop"), choose(x, 0, 10*ms, 50*ms), choose(x, 0, 0, 10*ms)}
			if o.verb == "loop" && looped {
				o.verb = "await"
			}
			looped = looped || o.verb == "loop"
			x.locked(func() { p.orders[len(x.probes)] = o })
			calls.call(id)
		case step == "restart" && restarts: // as for a sibling's failure, which does not suspend the mailbox
			root.Send(parent, func(c actor.Context) { c.(actor.Supervisor).RestartChildren(x.cluster.Node(1).PID(id)) })
		case step == "stop": // in the parent, which is then not spawning: protoactor's own sends do not wait for that
			how := choose(x, actor.Context.Stop, actor.Context.Poison)
			root.Send(parent, func(c actor.Context) { how(c, x.cluster.Node(1).PID(id)) })
			fallthrough
		default:
			x.pause()
			spawn()
		}
	}
	calls.judge(prompt)
	x.locked(func() {
		for _, a := range p.awaits {
			x.check(a.continued == 1 || a.of.ending, "an Await of a living incarnation is never continued: %v", a.of.history)
		}
	})
}

// replacePool calls a pool that is stopped and spawned again under its name, and whose routees may take long to make.
func (x *trial) replacePool() {
	root, calls, id := x.cluster.Node(1).System.Root, &callers{trial: x}, x.name()
	for range 4 {
		serve, making := x.workerOfPool(), choose(x, 0, 0, 5*time.Millisecond, 700*time.Millisecond)
		of := choose(x, router.NewRoundRobinPool, router.NewRandomPool)
		var made atomic.Int32
		props := of(2, x.mailbox(), actor.WithProducer(func() actor.Actor {
			if made.Add(1) <= 2 { // and not at a restart
				time.Sleep(making)
			}
			return serve
		}))
		spawned := make(chan *actor.PID)
		go func() {
			pid, _ := root.SpawnNamed(props, id)
			spawned <- pid
		}()
		synctest.Wait()
		early := calls.call(id)
		pid := <-spawned
		if x.rng.IntN(2) == 0 {
			time.Sleep(100 * time.Millisecond)
			x.locked(func() {
				x.check(early.runs == 1, "a call to a pool that takes %v to start has not run: %v", 2*making, early.err)
			})
		}
		for range x.rng.IntN(4) {
			calls.call(id)
			x.pause()
		}
		if raced.On { // a pool that stops changes its routees while any sender reads them, which is a race within protoactor
			calls.open.Wait()
		}
		root.Stop(pid)
	}
	calls.judge(prompt)
}

func (x *trial) workerOfPool() actor.ReceiveFunc {
	behavior := choose(x, "reply", "await", "panic")
	return x.handling(func(c actor.Context, request []byte) bool {
		if behavior == "panic" {
			panic("as requested")
		}
		if behavior == "reply" {
			c.Respond(request)
			return true
		}
		number, _ := strconv.Atoi(string(request))
		actors.Await(c, napping(3*time.Millisecond), func(int, error) {
			x.locked(func() { x.probes[number].replied = time.Now() })
			c.Respond(request)
		})
		return false
	})
}
