package membership_test

import (
	"context"
	"fmt"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/actors/grain"
	"railyard/actors/membership"
	"railyard/discovery"
	"railyard/internal/support/bubble"
	"railyard/internal/support/testenv"
)

// fleet is a cluster whose size changes while its Quorum does not.
type fleet struct {
	*actorstest.Cluster
	t        *testing.T
	clusters []*cluster.Cluster
	running  []atomic.Int64 // grains
}

// onFleet has addresses for that many nodes, and starts members at the first few.
func onFleet(t *testing.T, addresses, members, quorum int, test func(*fleet)) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // as in onSite
	bubble.Test(t, func(t *testing.T) {
		f := &fleet{t: t, clusters: make([]*cluster.Cluster, addresses), running: make([]atomic.Int64, addresses)}
		cfg, begun := membership.Config{Seeds: discovery.Static("node0-rail0:7400", "node1-rail0:7400"), Quorum: quorum}, false
		f.Cluster = actorstest.New(&output{TB: t}, addresses, actorstest.Configure(func(i int, settings *actors.Config) {
			settings.Setup = func(n *actors.Node) (err error) {
				if begun {
					f.clusters[i], err = membership.Join(n, "shop", cfg, cluster.WithKinds(f.carts(i)))
				}
				return err
			}
		}))
		for i := range addresses {
			f.Kill(i)
		}
		begun = true
		for i := range members {
			f.Restart(i)
		}
		time.Sleep(2 * time.Second)
		test(f)
	})
}

func (f *fleet) carts(i int) *cluster.Kind {
	return cluster.NewKind("cart", actor.PropsFromFunc(func(c actor.Context) {
		switch c.Message().(type) {
		case *actor.Started:
			f.running[i].Add(1)
		case *actor.Stopped:
			f.running[i].Add(-1)
		case []byte:
			c.Respond(c.Message())
		}
	}))
}

func (f *fleet) requireServing(members ...int) {
	f.t.Helper()
	for id := range grains {
		ctx, cancel := context.WithTimeout(f.t.Context(), time.Second)
		from := members[id%len(members)]
		_, err := grain.Ask[[]byte](ctx, f.Node(from).Node, f.clusters[from], fmt.Sprint(id*7919, "-cart"), "cart", []byte("add"))
		cancel()
		require.NoError(f.t, err)
	}
}

func (f *fleet) requirePaused(members ...int) {
	f.t.Helper()
	for _, i := range members {
		require.False(f.t, f.Node(i).Snapshot().Cluster.HasQuorum, "member %d", i)
		require.Zero(f.t, f.running[i].Load(), "member %d", i)
	}
}

func TestOnlyAMajorityGoesOn(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	onFleet(t, 5, 5, 2, func(f *fleet) {
		f.requireServing(0)
		f.Partition(0, 1)
		time.Sleep(12 * time.Second)
		f.requirePaused(0, 1)
		f.requireServing(2, 3, 4)
		status := f.Node(0).Snapshot().Cluster
		require.Equal(f.t, 3, status.Quorum)
		require.Contains(f.t, status.NoQuorum, "a majority of the members is 3, but the number that answer is 2")

		f.Restart(1) // it learns the cluster's size from the other
		time.Sleep(12 * time.Second)
		f.requirePaused(0, 1)

		f.Heal()
		f.Partition(3, 4) // they are a majority of the three that they list
		time.Sleep(20 * time.Second)
		f.requirePaused(3, 4)
		f.requireServing(0, 1, 2)
	})
}

func TestAMemberThatWasAQuorumByItselfNeedsTheNextOne(t *testing.T) {
	onFleet(t, 2, 2, 1, func(f *fleet) {
		f.requireServing(0)
		f.Partition(0)
		time.Sleep(5 * time.Second)
		f.requirePaused(0, 1)
		f.Heal()
		time.Sleep(5 * time.Second)
		require.NoError(f.t, f.Stop(1))
		time.Sleep(time.Minute)
		f.requireServing(0)
	})
}

func TestAClusterShrinksToItsQuorum(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	for name, end := range map[string]func(*fleet, int){
		"stop": func(f *fleet, i int) { require.NoError(f.t, f.Stop(i)) },
		"crash": func(f *fleet, i int) {
			f.Kill(i)
			time.Sleep(12 * time.Second)
		},
	} {
		t.Run(name, func(t *testing.T) {
			onFleet(t, 6, 6, 2, func(f *fleet) {
				for i := 5; i > 1; i-- {
					end(f, i)
					f.requireServing(0, 1)
				}
				time.Sleep(5 * time.Second)
				require.Zero(f.t, f.Node(0).Snapshot().Cluster.QuorumLosses)
			})
		})
	}
}

func TestReplacementsDoNotRaiseTheQuorum(t *testing.T) {
	onFleet(t, 6, 3, 2, func(f *fleet) {
		f.Restart(3) // a deployment starts a member before it stops one
		require.NoError(f.t, f.Stop(2))
		f.Partition(3) // a host is lost, and replaced at once
		f.Restart(4)
		time.Sleep(12 * time.Second)
		f.Kill(4)
		time.Sleep(12 * time.Second)
		f.requireServing(0, 1)
		require.Zero(f.t, f.Node(0).Snapshot().Cluster.QuorumLosses)
	})
}

func TestAMemberReturnsWhoseListHasBeenReplaced(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	onFleet(t, 8, 5, 2, func(f *fleet) {
		f.Partition(0)
		time.Sleep(12 * time.Second)
		f.Restart(5)
		f.Restart(6)
		for i := 1; i < 5; i++ {
			require.NoError(f.t, f.Stop(i))
		}
		f.Heal()
		time.Sleep(30 * time.Second)
		require.Equal(f.t, 3, f.Node(0).Snapshot().Cluster.Members)
		f.requireServing(0, 5, 6)
	})
}
