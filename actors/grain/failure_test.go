package grain_test

import (
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/internal/support/testenv"
)

// loadingAt returns a producer of locators that call load when they get an M.
func loadingAt[M any](load func(actor.Context)) func(*actor.ActorSystem) actor.Actor {
	return func(*actor.ActorSystem) actor.Actor {
		return actor.ReceiveFunc(func(c actor.Context) {
			if _, ok := c.Message().(M); ok {
				load(c)
			}
			locator(c)
		})
	}
}

func TestPanicInAStartReachesItsCallersAndIsRarelyRepeated(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	var loads atomic.Int64
	var repaired atomic.Bool
	load := func(actor.Context) {
		if !repaired.Load() {
			loads.Add(1)
			panic("corrupt row")
		}
	}
	for name, produce := range map[string]func(*actor.ActorSystem) actor.Actor{
		"producer": func(*actor.ActorSystem) actor.Actor {
			load(nil)
			return actor.ReceiveFunc(locator)
		},
		"Started":     loadingAt[*actor.Started](load),
		"ClusterInit": loadingAt[*cluster.ClusterInit](load),
		"slow": loadingAt[*cluster.ClusterInit](func(c actor.Context) {
			time.Sleep(1500 * time.Millisecond)
			load(c)
		}),
		"with a child": loadingAt[*cluster.ClusterInit](func(c actor.Context) {
			c.Spawn(actor.PropsFromFunc(func(actor.Context) {}))
			load(c)
		}),
	} {
		t.Run(name, func(t *testing.T) {
			loads.Store(0)
			repaired.Store(false)
			onFarm(t, oneKind(produce), func(f *farm) {
				identity := f.ownedBy(1, 1)[0]
				var calls sync.WaitGroup
				for range 5 {
					calls.Go(func() {
						_, err := f.ask(identity, "kind", "where", 18*time.Second)
						assert.ErrorContains(f.t, err, "panic in")
						assert.ErrorContains(f.t, err, "corrupt row")
					})
				}
				calls.Wait()
				require.LessOrEqual(f.t, loads.Load(), int64(15), "3 at first, and then one after each of 12 pauses")
				require.Greater(f.t, f.Node(1).Snapshot().Grains[0].FailedStarts, uint64(1))

				repaired.Store(true)
				for _, request := range []string{"stop", "where"} {
					_, err := f.ask(identity, "kind", request, 5*time.Second)
					require.NoError(f.t, err)
				}
			})
		})
	}
}

func TestGrainKeepsItsMailboxAndItsRestartsAfterABriefPanicInItsStart(t *testing.T) {
	var loads atomic.Int64
	onFarm(t, receiving(func(c actor.Context) {
		if _, ok := c.Message().(*cluster.ClusterInit); ok && loads.Add(1) <= 2 {
			time.Sleep(100 * time.Millisecond)
			panic("the database is away")
		}
		if request, _ := c.Message().([]byte); string(request) == "crash" {
			panic("a bug")
		}
		locator(c)
	}), func(f *farm) {
		root, pid := f.Node(client).System.Root, f.clusters[client].Get(f.ownedBy(1, 1)[0], "kind")
		for range 5 {
			root.Send(pid, []byte("crash"))
		}
		_, err := root.RequestFuture(pid, []byte("where"), time.Second).Result()
		require.NoError(f.t, err)
		require.EqualValues(f.t, 8, loads.Load())
		require.Zero(f.t, f.Node(1).Snapshot().Grains[0].FailedStarts)
	})
}
