package grain_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	"github.com/asynkron/protoactor-go/cluster/identitylookup/disthash"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/actors/grain"
	"railyard/internal/support/bubble"
	"railyard/rma"
)

var lookups = map[string]func(*actors.Node) cluster.IdentityLookup{
	"Lookup":   grain.Lookup,
	"disthash": func(*actors.Node) cluster.IdentityLookup { return disthash.New() },
}

// newLocators returns a cluster whose grains answer with their PID, and stop on request.
func newLocators(n *actorstest.Node, provider roster, lookup string) *cluster.Cluster {
	locator := cluster.NewKind("locator", actor.PropsFromFunc(func(c actor.Context) {
		if request, ok := c.Message().([]byte); ok {
			c.Respond([]byte(c.Self().String()))
			if string(request) == "stop" {
				c.Stop(c.Self())
			}
		}
	}))
	return cluster.New(n.System, cluster.Configure("test", provider, lookups[lookup](n.Node), actors.ClusterRemote(n.Node),
		cluster.WithKinds(locator)))
}

func TestMistakesAreNamed(t *testing.T) {
	for lookup := range lookups {
		bubble.Test(t, func(t *testing.T) {
			n := actorstest.New(t, 1).Node(0)
			c := newLocators(n, roster{}, lookup)
			ask := func(kind string) error {
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				defer cancel()
				_, err := grain.Ask[[]byte](ctx, n.Node, c, "alice", kind, []byte("where"))
				return err
			}
			require.ErrorContains(t, ask("locator"), "call StartMember")
			c.StartMember()
			require.NoError(t, ask("locator"))
			require.ErrorContains(t, ask("Locator"), `no member has this kind in cluster.WithKinds (they have ["locator"`)
		})
	}
}

func TestLookupSharesAClusterWithDisthash(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		nodes, provider := actorstest.New(t, 3), roster{}
		var clusters []*cluster.Cluster
		var terminated atomic.Int64
		for i, lookup := range []string{"Lookup", "disthash", "Lookup"} {
			clusters = append(clusters, newLocators(nodes.Node(i), provider, lookup))
			clusters[i].StartMember()
			nodes.Node(i).System.EventStream.Subscribe(func(event any) {
				if _, ok := event.(*cluster.ActivationTerminated); ok {
					terminated.Add(1)
				}
			})
		}
		const grains = 30
		for id := range grains {
			homes := make(map[string]bool)
			for i, request := range []string{"where", "where", "stop"} {
				home, err := clusters[(id+i)%3].Request(fmt.Sprint(id, "-grain"), "locator", []byte(request), cluster.WithRetryCount(1))
				require.NoError(t, err)
				homes[string(home.([]byte))] = true
			}
			require.Len(t, homes, 1)
		}
		time.Sleep(time.Second)
		require.EqualValues(t, 3*grains, terminated.Load(), "each member learns of each stop")
	})
}

// A node that has just begun to shut down answers with a dead letter, although its grains still run.
func TestOneDeadLetterIsNoConsent(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		nodes, provider, answered := actorstest.New(t, 2), roster{}, false
		_, err := nodes.Node(0).System.Root.SpawnNamed(actor.PropsFromFunc(func(c actor.Context) {
			if c.Sender() != nil && !answered {
				answered = true
				c.Respond(new(actor.DeadLetterResponse))
			}
		}), "railyard-claims")
		require.NoError(t, err)
		newLocators(nodes.Node(0), provider, "disthash").StartMember()
		c := newLocators(nodes.Node(1), provider, "Lookup")
		c.StartMember()
		for id := range 20 {
			if _, err = grain.Ask[[]byte](t.Context(), nodes.Node(1).Node, c, fmt.Sprint(id, "-grain"), "locator", []byte{1}); err != nil {
				break
			}
		}
		require.ErrorContains(t, err, "node0-rail0:7400 has not answered whether it runs the grain")
	})
}

// findsNothing is a lookup without members.
type findsNothing struct{ cluster.IdentityLookup }

func (findsNothing) Get(*cluster.ClusterIdentity) *actor.PID { return nil }

func TestAskFailsInAClusterOnAnotherActorSystem(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		n := actorstest.New(t, 1).Node(0)
		c := cluster.New(actor.NewActorSystem(), cluster.Configure("test", roster{}, findsNothing{}, actors.ClusterRemote(n.Node)))
		c.IdentityLookup = c.Config.IdentityLookup
		_, err := grain.Ask[[]byte](t.Context(), n.Node, c, "alice", "locator", []byte("where"))
		require.ErrorContains(t, err, "the cluster's actor system has no node")
	})
}

// answersOnce is a lookup that finds nothing, and then hangs until over is closed.
type answersOnce struct {
	cluster.IdentityLookup
	asked *atomic.Bool
	over  <-chan struct{}
}

func (l answersOnce) Get(*cluster.ClusterIdentity) *actor.PID {
	if l.asked.Swap(true) {
		<-l.over
	}
	return nil
}

func TestAskKeepsItsReasonIfTheDeadlineInterruptsASearch(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		n := actorstest.New(t, 1).Node(0)
		lookup := answersOnce{asked: new(atomic.Bool), over: t.Context().Done()}
		c := cluster.New(n.System, cluster.Configure("test", roster{}, lookup, actors.ClusterRemote(n.Node)))
		c.IdentityLookup = lookup
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err := grain.Ask[[]byte](ctx, n.Node, c, "alice", "locator", []byte("where"))
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.ErrorContains(t, err, "the cluster's provider has found no member")
	})
}

func TestAskThatWaitsForAMemberEndsWithItsNode(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		kinds := []*cluster.Kind{cluster.NewKind("idler", actor.PropsFromFunc(func(actor.Context) {}))}
		nodes := actorstest.NewGrains(t, actorstest.Grains{Members: 1, Kinds: kinds})
		n, ended := nodes.Node(0), make(chan error)
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		go func() {
			_, err := grain.Ask[[]byte](ctx, n.Node, n.Cluster(), "alice", "absent", []byte("where"))
			ended <- err
		}()
		time.Sleep(time.Second)
		require.NoError(t, nodes.Stop(0))
		err := <-ended
		require.ErrorIs(t, err, rma.ErrShutdown)
		require.NotErrorIs(t, err, rma.ErrOutcomeUnknown)
		require.NoError(t, ctx.Err())
	})
}
