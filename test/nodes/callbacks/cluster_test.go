package callbacks

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/actors/grain"
	"railyard/actors/membership"
	"railyard/discovery"
)

// membershipTimeout is shorter than a callback blocks, so a lease that waited for one would expire.
const membershipTimeout = 2500 * time.Millisecond

// clusterMember is the configuration of the host in a cluster.
type clusterMember struct {
	membership.Config
	// job is the kind with the faulty callback.
	job *cluster.Kind
}

// join makes the host, the client and the bystander members of a cluster. Only the host has kinds.
func (w *world) join(n *actorstest.Node) {
	m := clusterMember{membership.Config{Seeds: discovery.Static("node1-rail0:7400"), Quorum: 2, Timeout: membershipTimeout},
		cluster.NewKind("job", echoing(w))}
	var kinds []*cluster.Kind
	if n.Index == host {
		w.place.joins(w, n, &m)
		kinds = []*cluster.Kind{m.job, cluster.NewKind("echo", echoing(w))}
	}
	provider, err := membership.New(n.Node, m.Config)
	require.NoError(w.t, err)
	c := cluster.New(n.System, cluster.Configure("test", provider, grain.Lookup(n.Node), actors.ClusterRemote(n.Node),
		cluster.WithKinds(kinds...)))
	w.members[n.Index] = c
	c.StartMember()
}

var identities atomic.Int64

// askNewGrain starts a grain at the host, and calls it.
func (w *world) askNewGrain(ctx context.Context, from int, kind string, message any) (identity string, err error) {
	identity = fmt.Sprint("grain-", identities.Add(1))
	return identity, errorOf(grain.Ask[[]byte](ctx, w.Node(from).Node, w.members[from], identity, kind, message))
}

// runGrain starts a grain, stops it, and starts it again.
func runGrain(w *world) error {
	identity, err := w.askNewGrain(w.patient(), client, "job", hello)
	if err != nil {
		return failed(err)
	}
	if err := w.Node(client).System.Root.StopFuture(w.members[client].Get(identity, "job")).Wait(); err != nil {
		return err
	}
	return errorOf(grain.Ask[[]byte](w.patient(), w.Node(client).Node, w.members[client], identity, "job", hello))
}

func crashGrain(w *world) error {
	identity, err := w.askNewGrain(w.patient(), client, "job", note("crash"))
	if err == nil {
		return errors.New("the grain has not crashed")
	}
	return errorOf(grain.Ask[[]byte](w.patient(), w.Node(client).Node, w.members[client], identity, "job", hello))
}

// changeTopology has a member join and leave.
func changeTopology(w *world) error {
	w.join(w.Restart(spare))
	time.Sleep(2 * time.Second)
	w.members[spare].Shutdown(true)
	err := w.Stop(spare)
	time.Sleep(2 * time.Second)
	return err
}

func grainKind(props func(*world) *actor.Props) func(*world, *actorstest.Node, *clusterMember) {
	return func(w *world, _ *actorstest.Node, m *clusterMember) { m.job = cluster.NewKind("job", props(w)) }
}

func clusterSubscriber[E any](name string, provoke func(*world) error) *place {
	p := subscriber[E](name, "subscribers to cluster", provoke)
	p.joins = grainKind(func(*world) *actor.Props { return actor.PropsFromFunc(crashing) })
	return p
}

// seeds is a finder that runs the callback.
type seeds struct {
	discovery.Finder
	w *world
}

func (s seeds) Find(ctx context.Context) ([]string, error) {
	s.w.callback()
	return s.Finder.Find(ctx)
}

// startGrain is runGrain for a bug that may fail a start, which grain.Ask can hide by trying again.
func startGrain(w *world) error { return w.unlessFaulty(runGrain(w)) }

var clusterPlaces = []*place{
	{name: "a grain's producer", entry: "a grain's producer", provoke: startGrain,
		joins: grainKind(func(w *world) *actor.Props { return actor.PropsFromProducer(w.produce) })},
	{name: "a grain's WithOnInit", entry: "a grain's producer", provoke: startGrain, joins: grainKind(func(w *world) *actor.Props {
		return actor.PropsFromFunc(echo, actor.WithOnInit(func(actor.Context) { w.callback() }))
	})},
	{name: "ClusterInit", entry: "`Receive`", provoke: startGrain, joins: grainKind(handler[*cluster.ClusterInit])},
	{name: "a grain's Stopping", entry: "`Stopping`", provoke: runGrain, joins: grainKind(handler[*actor.Stopping])},
	{name: "a grain's Stopped", entry: "`Stopping`", provoke: runGrain, joins: grainKind(handler[*actor.Stopped])},
	clusterSubscriber[*cluster.ClusterTopology]("ClusterTopology", changeTopology),
	clusterSubscriber[*cluster.ActivationTerminated]("ActivationTerminated", runGrain),
	clusterSubscriber[*actor.SupervisorEvent]("SupervisorEvent of a grain", crashGrain),
	{name: "Seeds", entry: "finders", joins: func(w *world, _ *actorstest.Node, m *clusterMember) { m.Seeds = seeds{m.Seeds, w} },
		provoke: func(*world) error {
			time.Sleep(2 * membershipTimeout)
			return nil
		}},
}
