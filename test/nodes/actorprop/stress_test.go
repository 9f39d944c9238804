package main

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/router"
	"github.com/stretchr/testify/assert"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/internal/support/errtext"
	"railyard/snapshot"
)

var stressFor = flag.Duration("stress", 0, "run TestStress for this long, in real time")

const (
	// A node is shut down and started again after each stressRound.
	stressRound = 3 * time.Second
	// No call may take as long as stressLimit. It allows for a call that waits for a node's next process, on a busy host.
	stressLimit = 30 * time.Second
	slots       = 4
)

// stress is the state of TestStress.
type stress struct {
	t       *testing.T
	cluster *actorstest.Cluster
	runs    sync.Map // *atomic.Int32 by request: how many workers have run it
	lastID  atomic.Int64
	slowest atomic.Int64
	classes [3]atomic.Int64
	spawns  atomic.Int64
}

// TestStress spawns, stops and restarts actors and shuts nodes down, against remote sends, calls and forwards. Unlike the seeds, it has
// goroutines preempted at any point. Under -race it can therefore report a post against the mailbox's RegisterHandlers: see decision 0027.
func TestStress(t *testing.T) {
	if *stressFor == 0 {
		t.Skip("needs -stress")
	}
	s := &stress{t: t}
	s.cluster = actorstest.New(t, nodes, actorstest.Configure(func(_ int, c *actors.Config) {
		c.Kinds = map[string]*actor.Props{"worker": actor.PropsFromFunc(s.worker)}
	}))
	ctx, stop := context.WithTimeout(t.Context(), *stressFor)
	defer stop()
	var callers sync.WaitGroup
	for i := range 12 {
		callers.Go(func() {
			for rng := rand.New(rand.NewPCG(chosen.From, uint64(i))); ctx.Err() == nil; {
				s.call(rng)
			}
		})
	}
	rounds := 0
	for ; ctx.Err() == nil; rounds++ {
		s.round(ctx, uint64(rounds))
	}
	callers.Wait()
	for request, runs := range s.runs.Range {
		assert.Zero(t, runs.(*atomic.Int32).Load(), "VIOLATION: call %v ran after it had ended as not run", request)
	}
	t.Logf("%d shutdowns, %d spawns; calls: %d answered, %d not run, %d unknown; the slowest took %v", rounds, s.spawns.Load(),
		s.classes[0].Load(), s.classes[1].Load(), s.classes[2].Load(), time.Duration(s.slowest.Load()))
}

// round replaces the actors of nodes 1 and 2 again and again, and then restarts one of these nodes.
func (s *stress) round(ctx context.Context, number uint64) {
	ctx, stop := context.WithTimeout(ctx, stressRound)
	defer stop()
	var owners sync.WaitGroup
	for i := range 2 * slots {
		owners.Go(func() {
			for rng := rand.New(rand.NewPCG(chosen.From+number, uint64(i))); ctx.Err() == nil; s.spawns.Add(1) {
				s.occupy(rng, s.cluster.Node(1+i%2), i/2)
			}
		})
	}
	<-ctx.Done()
	victim := 1 + int(number%2)
	node := s.cluster.Node(victim)
	before := node.Snapshot().Actors.Lost
	s.checkStop(node.Shutdown(context.Background()))
	// Plain messages keep coming for actors that stop on purpose, and the node's own may be unconfirmed when its sessions end.
	for cause, count := range node.Snapshot().Actors.Lost {
		if cause != snapshot.LostNoActor && cause != snapshot.LostSessionEnded {
			assert.Equal(s.t, before[cause], count, "messages lost during the shutdown as %s", cause)
		}
	}
	owners.Wait()
	s.checkStop(s.cluster.Stop(victim))
	s.cluster.Restart(victim)
}

// checkStop accepts only the report of lost messages.
func (s *stress) checkStop(err error) {
	if err != nil {
		assert.Regexp(s.t, `^messages that were lost during the shutdown: \d+, the last for "[^"]+" \((no_actor|session_ended)\)$`, err.Error())
	}
}

func slotName(slot int) string { return fmt.Sprint("slot", slot) }

// occupy gives a name to a new actor or router for a moment. Gateways and routers lead to lower slots, so no request goes in a circle.
// There are no pools: one that stops changes its routees while others read them, which is a race within protoactor.
func (s *stress) occupy(rng *rand.Rand, n *actorstest.Node, slot int) {
	mailbox := actor.WithMailbox([]actor.MailboxProducer{actor.Unbounded(), actors.Mailbox(), actor.Bounded(1024),
		func() actor.Mailbox { return &struct{ actor.Mailbox }{actor.Unbounded()()} }}[rng.IntN(4)])
	props := actor.PropsFromFunc(s.worker, mailbox)
	if kind := rng.IntN(3); slot > 0 && kind > 0 {
		address, id := s.cluster.Node(1+rng.IntN(2)).Address(), slotName(rng.IntN(slot))
		props = actor.PropsFromFunc(func(c actor.Context) {
			if _, ok := c.Message().([]byte); ok && c.Sender() != nil {
				c.Forward(actor.NewPID(address, id))
			}
		}, mailbox)
		if kind == 1 && address != n.Address() { // a group watches its routees, and protoactor's Watch does not wait for a local spawn
			props = router.NewRoundRobinGroup(actor.NewPID(address, id))
		}
	}
	pid, err := n.System.Root.SpawnNamed(props, slotName(slot))
	time.Sleep(time.Duration(rng.Int64N(int64(20 * time.Millisecond))))
	if err == nil {
		assert.NoError(s.t, []func(*actor.PID) error{
			func(pid *actor.PID) error { return n.System.Root.StopFuture(pid).Wait() },
			func(pid *actor.PID) error { return n.System.Root.PoisonFuture(pid).Wait() },
		}[rng.IntN(2)](pid))
	}
}

// worker answers a request at once or after an Await, or panics, depending on its number.
func (s *stress) worker(c actor.Context) {
	request, ok := c.Message().([]byte)
	if !ok || c.Sender() == nil {
		return
	}
	if runs, open := s.runs.Load(string(request)); open {
		runs.(*atomic.Int32).Add(1)
	}
	switch number, _ := strconv.Atoi(string(request)); {
	case number%97 == 0:
		panic("as requested")
	case number%2 == 0:
		actors.Await(c, napping(time.Duration(number%3)*time.Millisecond), func(int, error) {
			if number%89 == 0 {
				panic("as requested")
			}
			c.Respond(request)
		})
	default:
		c.Respond(request)
	}
}

// call makes one call from node 0, after a plain message.
func (s *stress) call(rng *rand.Rand) {
	from, to := s.cluster.Node(0), s.cluster.Node(1+rng.IntN(2)).PID(slotName(rng.IntN(slots)))
	ctx, done := context.WithTimeout(context.Background(), stressLimit)
	defer done()
	if rng.IntN(50) == 0 {
		if spawned, err := from.Spawn(ctx, to.Address, "worker"); err == nil {
			to = spawned
			defer from.System.Root.Poison(to)
		}
	}
	_ = from.Send(ctx, to, []byte{}) // the call below is judged
	request, runs, began := strconv.FormatInt(s.lastID.Add(1), 10), new(atomic.Int32), time.Now()
	s.runs.Store(request, runs)
	reply, err := actors.Ask[[]byte](ctx, from.Node, to, []byte(request))
	for took, most := int64(time.Since(began)), s.slowest.Load(); took > most && !s.slowest.CompareAndSwap(most, took); {
		most = s.slowest.Load()
	}
	ok := ctx.Err() == nil && errtext.Result(err) == nil
	switch classOf(err) {
	case "answered":
		s.classes[0].Add(1)
		ok = ok && runs.Load() == 1 && string(reply) == request
		s.runs.Delete(request)
	case "did not run": // its entry stays, in case that it runs later
		s.classes[1].Add(1)
		ok = ok && runs.Load() == 0
	default:
		s.classes[2].Add(1)
		ok = ok && runs.Load() <= 1
		s.runs.Delete(request)
	}
	assert.True(s.t, ok, "VIOLATION: call %s to %v ran %d times, and ended after %v with: %v", request, to, runs.Load(), time.Since(began), err)
	if err != nil {
		time.Sleep(time.Millisecond)
	}
}
