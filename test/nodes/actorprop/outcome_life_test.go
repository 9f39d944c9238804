package main

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	"github.com/asynkron/protoactor-go/cluster/identitylookup/disthash"
	"github.com/asynkron/protoactor-go/router"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/actors/grain"
	"railyard/internal/support/raced"
	"railyard/rma"
)

// owner is an actor that leases a buffer and makes a call in each incarnation.
type owner struct {
	*trial
	node   *actorstest.Node
	pool   *actors.Pool
	target *actor.PID
	buffer *actors.Buffer
}

func (o *owner) Receive(c actor.Context) {
	var err error
	switch m := c.Message().(type) {
	case *actor.Started:
		if o.buffer, err = o.pool.Lease(o.within(time.Second), 1, rma.RemoteRead, actors.OwnedBy(c.Self())); err == nil {
			err = o.node.AskAsync(o.within(time.Hour), o.target, []byte{1}, c.Self(), o)
		}
	case *actor.Restarting, *actor.Stopping:
		if time.Sleep(time.Millisecond); o.buffer != nil {
			err = o.buffer.Err()
		}
	case *actors.Answer:
		if m.Tag != o {
			err = errors.New("it is its predecessor's")
		}
	case string:
		panic(m)
	}
	o.locked(func() { o.check(err == nil, "an actor that is restarted fails at %T: %v", c.Message(), err) })
}

// restartAsker fails one of two siblings that have a call in flight and a buffer each. Their pool has no memory to spare.
func (x *trial) restartAsker() {
	n, at := x.node(), x.node()
	slow := at.System.Root.Spawn(actor.PropsFromFunc(func(c actor.Context) {
		if m, ok := c.Message().([]byte); ok {
			time.Sleep(20 * time.Millisecond)
			c.Respond(m)
		}
	}))
	pool, err := n.NewPool(actors.PoolConfig{Limit: 2 * os.Getpagesize()})
	require.NoError(x.t, err)
	defer pool.Close()
	props := actor.PropsFromProducer(func() actor.Actor { return &owner{trial: x, node: n, pool: pool, target: at.PID(slow.Id)} }, x.mailbox())
	ids := x.supervised(n, x.restartingStrategy(), props, props)
	for range 1 + x.rng.IntN(3) {
		time.Sleep(choose(x, 10*time.Millisecond, 20*time.Millisecond, 100*time.Millisecond))
		n.System.Root.Send(n.PID(choose(x, ids...)), "as requested")
	}
	time.Sleep(3 * time.Second)
	for _, id := range ids {
		require.NoError(x.t, n.System.Root.StopFuture(n.PID(id)).Wait())
	}
	time.Sleep(time.Millisecond)
	x.locked(func() { x.check(pool.Stats().Buffers == 0, "%d buffers outlive their owners", pool.Stats().Buffers) })
}

// blocked returns an actor at another node that serves its requests once resume is called. If fill is set, it has used up its credit.
func (x *trial) blocked(from *actorstest.Node, fill bool, serve func(actor.Context)) (pid *actor.PID, resume func()) {
	at, gate := x.cluster.Node((from.Index+1)%nodes), make(chan struct{})
	pid = at.PID(at.System.Root.Spawn(actor.PropsFromFunc(func(c actor.Context) {
		if <-gate; c.Sender() != nil {
			serve(c)
		}
	})).Id)
	for fill && from.Send(x.within(time.Second), pid, make([]byte, 16<<10)) == nil {
	}
	return pid, func() { close(gate) }
}

// delayRequest holds a request up, for want of credit or in a socket. That must not extend the deadline that its actor sees.
func (x *trial) delayRequest() {
	from, outage := x.node(), x.rng.IntN(2) == 0
	seen := make(chan time.Time, 1)
	to, resume := x.blocked(from, !outage, func(c actor.Context) {
		deadline, _ := actors.Deadline(c)
		seen <- deadline
		c.Respond(nil)
	})
	if x.rng.IntN(2) == 0 {
		to = from.System.Root.Spawn(router.NewRandomGroup(to))
	}
	if outage {
		x.cluster.Partition(from.Index)
	}
	time.AfterFunc(choose(x, 100*time.Millisecond, 2*time.Second), func() {
		x.cluster.Heal()
		resume()
	})
	deadline := time.Now().Add(time.Hour)
	_, err := from.Ask(x.within(time.Hour), to, make([]byte, 16<<10))
	require.NoError(x.t, err)
	late := (<-seen).Sub(deadline)
	// The clocks may have drifted by 0.01 % of the time since they were last compared.
	x.locked(func() {
		x.check(late >= 0 && late <= 2*x.delay+10*time.Millisecond, "an actor sees its deadline %v late; outage: %t", late, outage)
	})
	time.Sleep(2 * outageLimit) // for all rails to return
}

// overloadRoutee calls through a router whose routee has no credit left, or a full mailbox.
func (x *trial) overloadRoutee() {
	from := x.node()
	var routee *actor.PID
	var resume func()
	if x.rng.IntN(2) == 0 {
		routee, resume = x.blocked(from, true, func(actor.Context) {})
	} else {
		gate := make(chan struct{})
		routee = from.System.Root.Spawn(actor.PropsFromFunc(func(actor.Context) { <-gate }, actor.WithMailbox(actor.Bounded(2))))
		for resume = func() { close(gate) }; from.Send(x.within(time.Second), routee, []byte{1}) == nil; {
		}
	}
	defer resume()
	group := from.System.Root.Spawn(choose(x, router.NewRoundRobinGroup, router.NewBroadcastGroup)(routee))
	self, began := from.System.Root.Spawn(actor.PropsFromFunc(func(actor.Context) {})), time.Now()
	_ = from.AskAsync(x.within(time.Hour), group, make([]byte, 16<<10), self, nil) // it may be refused
	x.locked(func() { x.check(time.Since(began) == 0, "AskAsync through a router blocks for %v", time.Since(began)) })
	_, err := from.Ask(x.within(100*time.Millisecond), group, make([]byte, 16<<10))
	x.locked(func() {
		x.check(time.Since(began) == 100*time.Millisecond, "Ask through a router outlives its context: %v, %v", time.Since(began), err)
	})
}

// membership is a cluster provider. Only the test's goroutine starts members.
type membership struct {
	all  []*cluster.Cluster
	list []*cluster.Member
}

func (m *membership) StartMember(c *cluster.Cluster) error {
	host, port, err := c.ActorSystem.GetHostPort()
	m.all = append(m.all, c)
	m.list = append(m.list, &cluster.Member{Id: c.ActorSystem.ID, Host: host, Port: int32(port), Kinds: c.GetClusterKinds()})
	for _, c := range m.all {
		c.MemberList.UpdateClusterTopology(slices.Clone(m.list))
	}
	return err
}

func (*membership) StartClient(*cluster.Cluster) error { return errors.ErrUnsupported }
func (*membership) Shutdown(bool) error                { return nil }

// joinMember adds a member to a cluster whose grains have calls queued. Each call must be answered, and run once.
func (x *trial) joinMember() {
	if raced.On { // protoactor's cluster has data races of its own
		return
	}
	var runs, answers atomic.Int64
	kind := actor.PropsFromFunc(func(c actor.Context) {
		if _, ok := c.Message().([]byte); ok {
			runs.Add(1)
			time.Sleep(10 * time.Millisecond)
			c.Respond(nil)
		}
	})
	m := new(membership)
	join := func(n *actorstest.Node) {
		cluster.New(n.System, cluster.Configure("test", m, disthash.New(), actors.ClusterRemote(n.Node),
			cluster.WithKinds(cluster.NewKind("kind", kind)))).StartMember()
	}
	from := x.cluster.Node(0)
	join(from)
	join(x.cluster.Node(1))
	var callers sync.WaitGroup
	home, end := m.all[0], time.Now().Add(200*time.Millisecond)
	for i := range 18 {
		callers.Go(func() {
			for ; time.Now().Before(end); answers.Add(1) {
				began := time.Now()
				_, err := grain.Ask[any](x.within(time.Hour), from.Node, home, fmt.Sprint(i%6), "kind", []byte{1})
				x.locked(func() {
					x.check(err == nil && time.Since(began) < time.Minute, "a grain call ended after %v with: %v", time.Since(began), err)
				})
			}
		})
	}
	time.Sleep(time.Duration(50+x.rng.IntN(100)) * time.Millisecond)
	join(x.cluster.Node(2))
	callers.Wait()
	x.locked(func() {
		x.check(runs.Load() == answers.Load(), "%d grain calls ran %d times", answers.Load(), runs.Load())
	})
	for _, c := range m.all {
		c.Shutdown(true)
	}
}
