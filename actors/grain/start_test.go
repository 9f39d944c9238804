package grain_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/actors/grain"
	"railyard/internal/support/testenv"
	"railyard/snapshot"
)

func TestProducersOfAKindRunOneAtATime(t *testing.T) {
	var running atomic.Int64
	onFarm(t, oneKind(func(*actor.ActorSystem) actor.Actor {
		assert.EqualValues(t, 1, running.Add(1))
		defer running.Add(-1)
		time.Sleep(time.Second)
		return actor.ReceiveFunc(locator)
	}), func(f *farm) {
		var calls sync.WaitGroup
		defer calls.Wait()
		identities := f.ownedBy(0, 10)
		for _, identity := range identities {
			calls.Go(func() {
				_, err := f.ask(identity, "kind", "where", time.Minute)
				assert.NoError(t, err)
			})
		}
		time.Sleep(100 * time.Millisecond)
		_, err := f.ask(identities[0], "locator", "where", 100*time.Millisecond)
		require.NoError(f.t, err, "another kind does not wait")
	})
}

func TestProducersPanicReachesTheCallerAndIsCounted(t *testing.T) {
	var repaired atomic.Bool
	onFarm(t, oneKind(func(*actor.ActorSystem) actor.Actor {
		if !repaired.Load() {
			panic("the database is away")
		}
		return actor.ReceiveFunc(locator)
	}), func(f *farm) {
		identity := f.ownedBy(1, 1)[0]
		_, err := f.ask(identity, "kind", "where", time.Second)
		require.ErrorContains(f.t, err, "the database is away")
		failed := f.Node(1).Snapshot().Grains[0].FailedStarts
		require.Positive(f.t, failed)
		repaired.Store(true)
		for _, request := range []string{"stop", "where"} {
			_, err = f.ask(identity, "kind", request, 3*time.Second) // the member pauses for up to 2 s
			require.NoError(f.t, err)
		}
		require.Equal(f.t, snapshot.GrainKind{Kind: "kind", Running: 1, Activations: 2, FailedStarts: failed}, f.Node(1).Snapshot().Grains[0])
	})
}

func TestActorOfALateProducerGetsNoMessage(t *testing.T) {
	var returned atomic.Bool
	onFarm(t, oneKind(func(system *actor.ActorSystem) actor.Actor {
		if !strings.HasPrefix(system.Address(), "node2") {
			return actor.ReceiveFunc(locator)
		}
		time.Sleep(2 * time.Second)
		returned.Store(true)
		return actor.ReceiveFunc(func(c actor.Context) { t.Errorf("it gets %T", c.Message()) })
	}), func(f *farm) {
		identity, left := f.ownedBy(2, 1)[0], make(chan time.Duration, 1)
		time.AfterFunc(500*time.Millisecond, func() { left <- f.leave(2) })
		_, err := f.ask(identity, "kind", "where", time.Second)
		require.NoError(f.t, err, "the grain starts elsewhere without waiting for that producer")
		<-left
		require.True(f.t, returned.Load())
	})
}

func TestKindsWithDotsKeepTheirGrainsApart(t *testing.T) {
	kinds := func() []*cluster.Kind {
		return []*cluster.Kind{cluster.NewKind("c", actor.PropsFromFunc(locator)), cluster.NewKind("b.c", actor.PropsFromFunc(locator))}
	}
	onFarm(t, kinds, func(f *farm) {
		for range 2 {
			for identity, kind := range map[string]string{"a.b": "c", "a": "b.c"} {
				asked, err := f.ask(identity, kind, "where", time.Second)
				require.NoError(f.t, err)
				require.Contains(f.t, asked, "/"+identity+"$")
				requested, err := f.clusters[0].Request(identity, kind, []byte("where"))
				require.NoError(f.t, err)
				require.Equal(f.t, []byte(asked), requested)
			}
		}
	})
}

func TestClientForgetsGrainsWithinAMinute(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	onFarm(t, receiving(locator), func(f *farm) {
		const count = 50
		cached := func() (found int) {
			for i := range count {
				if _, ok := f.clusters[client].PidCache.Get(fmt.Sprint(i), "kind"); ok {
					found++
				}
			}
			return found
		}
		for i := range count {
			_, err := f.ask(fmt.Sprint(i), "kind", "stop", time.Second)
			require.NoError(f.t, err)
		}
		require.Equal(f.t, count, cached())
		time.Sleep(time.Minute)
		require.Zero(f.t, cached())
	})
}

func TestKeptGrainReturnsAfterAStopAMoveAndACrash(t *testing.T) {
	var home atomic.Pointer[actor.PID]
	onFarm(t, receiving(func(c actor.Context) {
		if _, ok := c.Message().(*cluster.ClusterInit); ok {
			home.Store(c.Self())
		}
	}), func(f *farm) {
		identity := f.ownedBy(2, 1)[0]
		ctx, cancel := context.WithCancel(f.t.Context())
		var keeping sync.WaitGroup
		keeping.Go(func() { grain.Keep(ctx, f.Node(client).Node, f.clusters[client], identity, "kind") })
		returnsWithin := func(limit time.Duration, cause func()) {
			before := home.Load()
			cause()
			time.Sleep(limit)
			require.NotSame(f.t, before, home.Load())
		}
		stop := func() { f.Node(0).System.Root.Poison(actor.NewPID(home.Load().GetAddress(), home.Load().GetId())) }
		time.Sleep(100 * time.Millisecond)
		returnsWithin(1100*time.Millisecond, stop)
		returnsWithin(0, func() { f.leave(2) })
		returnsWithin(time.Second, func() { f.Restart(2) })
		returnsWithin(8*time.Second, func() { f.Kill(2) })

		cancel()
		keeping.Wait()
		last := home.Load()
		stop()
		time.Sleep(5 * time.Second)
		require.Same(f.t, last, home.Load())
	})
}

func TestKeepWarnsOnceOfAGrainThatCannotStart(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	onFarm(t, receiving(locator), func(f *farm) {
		ctx, cancel := context.WithTimeout(f.t.Context(), time.Minute)
		defer cancel()
		grain.Keep(ctx, f.Node(0).Node, f.clusters[0], "nightly", "misspelled")
		require.Equal(f.t, 1, strings.Count(f.warnings.String(), "a kept grain cannot start"))
		require.Contains(f.t, f.warnings.String(), "no member has this kind")
	})
}
