package actors_test

import (
	"runtime"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/internal/support/bubble"
)

// This file tests that spawned actors and their descendants behave like any others, except that a panic cannot hang their stop.

// withWorker runs a test in which the client can spawn the kind "worker" at the host.
func withWorker(t *testing.T, worker *actor.Props, test func(t *testing.T, host, client *actorstest.Node)) {
	bubble.Test(t, func(t *testing.T) {
		c := actorstest.New(t, 2, actorstest.Configure(func(_ int, cfg *actors.Config) {
			cfg.Kinds = map[string]*actor.Props{"worker": worker}
		}))
		test(t, c.Node(0), c.Node(1))
	})
}

// parentOf returns an actor that spawns a child at its start.
func parentOf(child *actor.Props) *actor.Props {
	return actor.PropsFromFunc(func(c actor.Context) {
		if _, started := c.Message().(*actor.Started); started {
			c.Spawn(child)
		}
	})
}

func TestForwardDoesNotPassOnStarted(t *testing.T) {
	proxy := actor.PropsFromFunc(func(c actor.Context) {
		if _, started := c.Message().(*actor.Started); started {
			c.Forward(c.ActorSystem().NewLocalPID("ledger"))
		}
	})
	for _, worker := range []*actor.Props{proxy, parentOf(proxy), proxy.Clone(actors.ShedAfter(time.Second))} {
		withWorker(t, worker, func(t *testing.T, host, client *actorstest.Node) {
			var starts atomic.Int64
			require.NoError(t, errorOf(host.System.Root.SpawnNamed(actor.PropsFromFunc(func(c actor.Context) {
				if _, started := c.Message().(*actor.Started); started {
					starts.Add(1)
				}
			}), "ledger")))
			require.NoError(t, errorOf(client.Spawn(t.Context(), host.Address(), "worker")))
			synctest.Wait()
			require.EqualValues(t, 1, starts.Load())
		})
	}
}

// schedules is a dispatcher that runs its actor inline, and counts that.
type schedules struct{ atomic.Int64 }

func (*schedules) Throughput() int { return 300 }

func (s *schedules) Schedule(task func()) {
	s.Add(1)
	task()
}

// If another goroutine ran the child's mailbox too, a Send could return before the child has processed the message.
func TestOnlyItsSendersRunAnInlineChild(t *testing.T) {
	var runs schedules
	child := actor.PropsFromFunc(func(actor.Context) {}, actor.WithDispatcher(&runs))
	withWorker(t, parentOf(child), func(t *testing.T, host, client *actorstest.Node) {
		require.NoError(t, errorOf(client.Spawn(t.Context(), host.Address(), "worker")))
		synctest.Wait()
		require.EqualValues(t, 1, runs.Load())
	})
}

func TestChildrenOfASpawnedActorHaveNoHooks(t *testing.T) {
	const children = 10_000
	idle := actor.PropsFromFunc(func(actor.Context) {})
	worker := front(func(c actor.Context) {
		for range children {
			c.Spawn(idle)
		}
		c.Respond(nil)
	})
	withWorker(t, worker, func(t *testing.T, host, client *actorstest.Node) {
		heap := func() int64 {
			var m runtime.MemStats
			synctest.Wait()
			runtime.GC()
			runtime.GC() // for what pools have held
			runtime.ReadMemStats(&m)
			return int64(m.HeapAlloc)
		}
		pid, err := client.Spawn(t.Context(), host.Address(), "worker")
		require.NoError(t, err)
		before := heap()
		require.NoError(t, errorOf(client.Ask(t.Context(), pid, []byte{})))
		require.Less(t, (heap()-before)/children, int64(1500), "bytes for each child")
	})
}

func TestDescendantThatPanicsInItsCleanUpHangsNoShutdown(t *testing.T) {
	for name, early := range map[string]bool{"stopped by Shutdown": false, "stops itself at its start": true} {
		t.Run(name, func(t *testing.T) {
			var panics atomic.Int64
			buggy := actor.PropsFromFunc(func(c actor.Context) {
				switch c.Message().(type) {
				case *actor.Started:
					if early {
						c.Stop(c.Self())
					}
				case *actor.Stopping, *actor.Stopped:
					panics.Add(1)
					panic("a bug in the clean-up")
				}
			})
			withWorker(t, parentOf(parentOf(buggy)), func(t *testing.T, host, client *actorstest.Node) {
				require.NoError(t, errorOf(client.Spawn(t.Context(), host.Address(), "worker")))
				synctest.Wait()
				require.NoError(t, host.Shutdown(within(t, time.Second)))
				require.EqualValues(t, 2, panics.Load())
			})
		})
	}
}

func TestShutdownByAnotherActorWaitsForASlowProducer(t *testing.T) {
	var stopped atomic.Bool
	slow := actor.PropsFromProducer(func() actor.Actor {
		time.Sleep(5 * time.Second)
		return actor.ReceiveFunc(func(c actor.Context) {
			if _, ok := c.Message().(*actor.Stopped); ok {
				stopped.Store(true)
			}
		})
	})
	withWorker(t, slow, func(t *testing.T, host, client *actorstest.Node) {
		cleanedUp := make(chan bool)
		admin := serving(host, func(actor.Context, []byte) {
			assert.NoError(t, host.Shutdown(within(t, 30*time.Second)))
			cleanedUp <- stopped.Load()
		})
		time.AfterFunc(100*time.Millisecond, func() { host.System.Root.Send(admin, []byte("stop")) })
		assert.NoError(t, errorOf(client.Spawn(t.Context(), host.Address(), "worker")))
		require.True(t, <-cleanedUp)
	})
}
