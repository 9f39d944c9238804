package actors_test

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/router"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/actorstest"
)

// family is a parent on node 0, and the count of its living children.
type family struct {
	node   *actorstest.Node
	parent *actor.PID
	alive  atomic.Int64
	ended  chan *actor.Terminated
	// orphaned counts the children that were alive when an incarnation of the parent had ended.
	orphaned atomic.Int64
}

func (f *family) configure(c *actors.Config) {
	child := func(ctx actor.Context) {
		switch ctx.Message().(type) {
		case *actor.Started:
			f.alive.Add(1)
		case *actor.Stopped:
			f.alive.Add(-1)
		}
	}
	c.Kinds = map[string]*actor.Props{"child": actor.PropsFromFunc(child), "pool": router.NewRoundRobinPool(2, actor.WithFunc(child))}
}

func (f *family) start(n *actorstest.Node) {
	f.node, f.ended = n, make(chan *actor.Terminated, 16)
	f.parent = n.System.Root.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
		switch m := ctx.Message().(type) {
		case func(actor.Context):
			m(ctx)
		case *actor.Terminated:
			f.ended <- m
		case *actor.Started, *actor.Stopped:
			f.orphaned.Add(f.alive.Load())
		}
	}))
}

func (f *family) do(job func(actor.Context)) { f.node.System.Root.Send(f.parent, job) }

func (f *family) spawn(address, kind string) (child *actor.PID, err error) {
	done := make(chan struct{})
	f.do(func(ctx actor.Context) {
		defer close(done)
		child, err = f.node.SpawnLinked(context.Background(), ctx, address, kind)
	})
	<-done
	time.Sleep(time.Second)
	return child, err
}

func onFamily(t *testing.T, change func(*actors.Config), test func(t *testing.T, c *actorstest.Cluster, f *family)) {
	f := new(family)
	onNodes(t, 3, func(c *actors.Config) {
		if f.configure(c); change != nil {
			change(c)
		}
	}, func(t *testing.T, c *actorstest.Cluster) {
		f.start(c.Node(0))
		test(t, c, f)
	})
}

func TestLinkedChildEndsBeforeItsParent(t *testing.T) {
	for how, end := range map[string]func(actor.Context){
		"stops":    func(ctx actor.Context) { ctx.Stop(ctx.Self()) },
		"restarts": func(actor.Context) { panic("for the test") },
		"unwatches and stops": func(ctx actor.Context) {
			ctx.Unwatch(ctx.Children()[0])
			ctx.Stop(ctx.Self())
		},
	} {
		for node := range 2 {
			for _, kind := range []string{"child", "pool"} {
				t.Run(fmt.Sprint(how, "/", kind, node), func(t *testing.T) {
					onFamily(t, nil, func(t *testing.T, c *actorstest.Cluster, f *family) {
						child, err := f.spawn(c.Address(node, 0), kind)
						require.NoError(t, err)
						require.Positive(t, f.alive.Load())
						f.do(end)
						time.Sleep(time.Second)
						require.Zero(t, f.alive.Load())
						require.Zero(t, f.orphaned.Load())
						require.Len(t, f.ended, 1)
						require.True(t, child.Equal((<-f.ended).Who))
						_, lives := f.node.System.ProcessRegistry.GetLocal(f.parent.Id)
						require.Equal(t, how == "restarts", lives)
					})
				})
			}
		}
	}
}

func TestLinkedChildEndsWithItsParentsNode(t *testing.T) {
	for how, end := range map[string]func(*actorstest.Cluster){
		"killed":      func(c *actorstest.Cluster) { c.Kill(0) },
		"restarted":   func(c *actorstest.Cluster) { c.Restart(0) },
		"shut down":   func(c *actorstest.Cluster) { _ = c.Node(0).Shutdown(context.Background()) },
		"partitioned": func(c *actorstest.Cluster) { c.Partition(0) },
	} {
		t.Run(how, func(t *testing.T) {
			onFamily(t, nil, func(t *testing.T, c *actorstest.Cluster, f *family) {
				require.NoError(t, errorOf(f.spawn(c.Address(1, 1), "child")))
				require.NoError(t, errorOf(f.node.Spawn(t.Context(), c.Address(1, 0), "child")))
				c.Cut(1, 0)
				time.Sleep(2 * shortOutage)
				require.EqualValues(t, 2, f.alive.Load(), "a rail failure stops nothing")
				c.Heal()
				end(c)
				time.Sleep(4 * shortOutage)
				require.EqualValues(t, 1, f.alive.Load(), "only the unlinked actor remains")
			})
		})
	}
}

func TestParentReplacesItsChildElsewhere(t *testing.T) {
	onFamily(t, func(c *actors.Config) { c.MaxSpawned = 1 }, func(t *testing.T, c *actorstest.Cluster, f *family) {
		first, err := f.spawn(c.Address(1, 0), "child")
		require.NoError(t, err)
		f.node.System.Root.Stop(first)
		require.Equal(t, actor.TerminatedReason_Stopped, (<-f.ended).Why)
		second, err := f.spawn(c.Address(1, 0), "child")
		require.NoError(t, err)
		c.Partition(1)
		ended := <-f.ended
		require.True(t, second.Equal(ended.Who))
		require.Equal(t, actor.TerminatedReason_AddressTerminated, ended.Why)
		require.NoError(t, errorOf(f.spawn(c.Address(2, 0), "child")))
		require.EqualValues(t, 1, f.alive.Load())

		c.Partition(2)
		require.NoError(t, f.node.System.Root.StopFuture(f.parent).Wait(), "the parent waits no longer than the outage limit")
		require.Len(t, f.ended, 1)
	})
}

func TestFailedLinkedSpawnLeavesNoChild(t *testing.T) {
	for want, change := range map[error]func(*actors.Config){
		actors.ErrUnknownKind: func(c *actors.Config) { c.Kinds = nil },
		actors.ErrNotAllowed:  func(c *actors.Config) { c.Allow = []string{"other"} },
	} {
		onFamily(t, change, func(t *testing.T, c *actorstest.Cluster, f *family) {
			require.ErrorIs(t, errorOf(f.spawn(c.Address(1, 0), "child")), want)
			require.Zero(t, f.alive.Load())
			require.NoError(t, f.node.System.Root.StopFuture(f.parent).Wait())
			require.Empty(t, f.ended)
			require.ErrorIs(t, errorOf(f.node.SpawnLinked(t.Context(), nil, c.Address(1, 0), "child")), actors.ErrNoTarget)
		})
	}
}

func TestLinkNeedsNoPermissionOnTheParentsNode(t *testing.T) {
	onFamily(t, func(c *actors.Config) {
		if c.Allow = []string{"nobody"}; strings.HasPrefix(c.Rails[0].Address, "node1") {
			c.Allow = []string{"railyard-activator/*"}
		}
	}, func(t *testing.T, c *actorstest.Cluster, f *family) {
		require.NoError(t, errorOf(f.spawn(c.Address(1, 0), "child")))
		require.Empty(t, f.ended)
		require.NoError(t, f.node.System.Root.StopFuture(f.parent).Wait())
		require.Zero(t, f.alive.Load())
	})
}

// stopSlowly makes the parent wait for a child on a node that it cannot reach. It still handles messages meanwhile.
func (f *family) stopSlowly(t *testing.T, c *actorstest.Cluster) {
	t.Helper()
	require.NoError(t, errorOf(f.spawn(c.Node(1).Address(), "child")))
	c.Partition(1)
	process, _ := f.node.System.ProcessRegistry.GetLocal(f.parent.Id)
	process.SendSystemMessage(f.parent, &actor.Stop{})
	time.Sleep(time.Second)
}

func TestStoppingParentGetsNoNewChild(t *testing.T) {
	onFamily(t, nil, func(t *testing.T, c *actorstest.Cluster, f *family) {
		f.stopSlowly(t, c)
		require.ErrorIs(t, errorOf(f.spawn(c.Node(2).Address(), "child")), actors.ErrNoTarget)
	})
}

func TestParentThatReplacesItsChildrenSurvivesAPanic(t *testing.T) {
	onFamily(t, nil, func(t *testing.T, c *actorstest.Cluster, f *family) {
		parent := f.node.System.Root.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
			switch m := ctx.Message().(type) {
			case *actor.Started, *actor.Terminated:
				_, _ = f.node.SpawnLinked(t.Context(), ctx, c.Node(1).Address(), "child") // alive counts the successes
			case []byte:
				ctx.Respond(m[:1])
			}
		}))
		f.node.System.Root.Send(parent, []byte(nil))
		require.NoError(t, answers(f.node, parent, 1))
		require.EqualValues(t, 1, f.alive.Load())
	})
}

func TestBufferLastsWhileItsStoppingOwnerRuns(t *testing.T) {
	onFamily(t, nil, func(t *testing.T, c *actorstest.Cluster, f *family) {
		f.stopSlowly(t, c)
		buf := lease(t, newPool(t, c.Node(0), 1<<20), 1, actors.OwnedBy(f.parent))
		time.Sleep(time.Second)
		require.NoError(t, buf.Err())
		<-buf.Done()
		require.Len(t, f.ended, 1, "the owner has had its last message")
	})
}
