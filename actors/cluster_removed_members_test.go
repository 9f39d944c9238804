package actors_test

import (
	"context"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/actors/internal/nodeapi"
	"railyard/endpoint"
	"railyard/internal/support/testenv"
	"railyard/rma"
)

// member returns a node as a cluster provider lists it.
func member(n *actorstest.Node, id string) []*cluster.Member {
	host, port, _ := n.System.GetHostPort()
	return []*cluster.Member{{Id: id, Host: host, Port: int32(port)}}
}

// removal returns a function that publishes what node 0's cluster does when it drops node 1.
func removal(c *actorstest.Cluster) func() {
	actors.ClusterRemote(c.Node(0).Node)
	return func() { c.Node(0).System.EventStream.Publish(&cluster.ClusterTopology{Left: member(c.Node(1), "old")}) }
}

func watching(n *actorstest.Node, who *actor.PID) <-chan struct{} {
	told := make(chan struct{})
	n.System.Root.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
		switch ctx.Message().(type) {
		case *actor.Started:
			ctx.Watch(who)
		case *actor.Terminated:
			close(told)
		}
	}))
	return told
}

func longOutage(c *actors.Config) { c.OutageLimit = time.Minute }

func TestRemovingADeadMemberEndsItsSession(t *testing.T) {
	for name, detection := range map[string]time.Duration{"known to be silent": 10 * time.Second, "not yet noticed": 0} {
		t.Run(name, func(t *testing.T) {
			onCluster(t, 2, longOutage, func(t *testing.T, c *actorstest.Cluster) {
				remove, grain := removal(c), serving(c.Node(1), func(actor.Context, []byte) {})
				told, request := watching(c.Node(0), grain), c.Node(0).System.Root.RequestFuture(grain, []byte{1}, time.Hour)
				time.Sleep(5 * time.Second)
				c.Partition(1)
				time.Sleep(detection)
				began := time.Now()
				remove()
				<-told
				require.ErrorIs(t, request.Wait(), rma.ErrOutcomeUnknown)
				require.ErrorContains(t, request.Wait(), "removed")
				require.LessOrEqual(t, time.Since(began), max(0, time.Second-detection))
				time.Sleep(time.Second)
				require.Empty(t, c.Node(0).Snapshot().LostPeers, "nobody expects a removed member back")
			})
		})
	}
}

func TestRemovingAMemberEndsTheWaitForAConnection(t *testing.T) {
	onNodes(t, 2, longOutage, func(t *testing.T, c *actorstest.Cluster) {
		remove := removal(c)
		c.Partition(1)
		told := watching(c.Node(0), c.Node(1).PID("grain"))
		time.Sleep(time.Second)
		began := time.Now()
		remove()
		<-told
		require.Zero(t, time.Since(began))
	})
}

// A FailFast call checks briefly whether a silent peer has exited. In the route's backlog, it could not be taken back.
func TestACallWhoseSessionEndsDuringItsCheckHasNotRun(t *testing.T) {
	onCluster(t, 2, longOutage, func(t *testing.T, c *actorstest.Cluster) {
		remove, grain := removal(c), serving(c.Node(1), func(actor.Context, []byte) {})
		watching(c.Node(0), grain)
		time.Sleep(5 * time.Second)
		c.Partition(1)
		time.Sleep(10 * time.Second)
		time.AfterFunc(time.Millisecond, remove)
		const limit = time.Second
		ctx, cancel := context.WithTimeout(nodeapi.Attempt(actors.FailFast(t.Context()), limit), 10*limit)
		defer cancel()
		began := time.Now()
		_, err := c.Node(0).Ask(ctx, grain, []byte{1})
		require.NotErrorIs(t, err, rma.ErrOutcomeUnknown)
		require.ErrorIs(t, err, rma.ErrNoRoute)
		require.Less(t, time.Since(began), 2*limit, "grain.Ask relies on this limit to look the grain up again")
	})
}

// The end of a session is announced in the goroutine that runs the subscriber, so a check that waited for it would wait for itself.
func TestASubscriberMayUseASessionThatIsEnding(t *testing.T) {
	onCluster(t, 2, longOutage, func(t *testing.T, c *actorstest.Cluster) {
		remove, grain := removal(c), serving(c.Node(1), func(actor.Context, []byte) {})
		watching(c.Node(0), grain)
		time.Sleep(5 * time.Second)
		e, err := c.Node(0).Connect(t.Context(), grain.Address)
		require.NoError(t, err)
		c.Partition(1)
		require.NoError(t, c.Node(0).Send(t.Context(), grain, []byte{1}))
		time.Sleep(10 * time.Second)
		waited := make(chan time.Duration, 1)
		c.Node(0).System.EventStream.Subscribe(func(event any) {
			if _, lost := event.(*actor.DeadLetterEvent); !lost || len(waited) > 0 {
				return
			}
			ctx, cancel := context.WithTimeout(actors.FailFast(t.Context()), 10*time.Second)
			defer cancel()
			began := time.Now()
			_ = endpoint.PeerOf(e).CheckAvailable(ctx, endpoint.NeedsProcess) // only its time matters
			waited <- time.Since(began)
		})
		remove()
		require.Zero(t, <-waited)
	})
}

func TestALeavingMemberAnswersItsRequestsAndIsNotLost(t *testing.T) {
	onCluster(t, 2, longOutage, func(t *testing.T, c *actorstest.Cluster) {
		remove, grain := removal(c), serving(c.Node(1), func(ctx actor.Context, b []byte) {
			time.Sleep(300 * time.Millisecond)
			ctx.Respond(b)
		})
		told, request := watching(c.Node(0), grain), c.Node(0).System.Root.RequestFuture(grain, []byte{1}, time.Hour)
		time.Sleep(100 * time.Millisecond)
		began := time.Now()
		remove()
		require.NoError(t, request.Wait())
		<-told
		require.Less(t, time.Since(began), time.Second)
		time.Sleep(time.Second)
		for i := range 2 {
			require.Empty(t, c.Node(i).Snapshot().Endpoints)
			require.Empty(t, c.Node(i).Snapshot().LostPeers)
		}
	})
}

// Each transfer takes several seconds. A member that leaves its cluster and then shuts its node down still has them in flight.
func TestTransfersWithALeavingMemberFinish(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	const size = 4 * slowSize
	for name, from := range map[string]int{"from it": 1, "to it": 0} {
		for kind, transfer := range map[string]func(t *testing.T, from, to *actorstest.Node){
			"put": func(t *testing.T, from, to *actorstest.Node) {
				_, ref := referred(t, to, size, readWrite)
				require.NoError(t, from.Put(t.Context(), ref, 0, make([]byte, size)))
			},
			"get": func(t *testing.T, from, to *actorstest.Node) {
				_, ref := referred(t, from, size, readWrite)
				require.NoError(t, to.Get(t.Context(), ref, 0, make([]byte, size)))
			},
			"messages": func(t *testing.T, from, to *actorstest.Node) {
				const count = 1024
				sink, got := received[[]byte](to)
				lost := causes(from)
				for range count {
					require.NoError(t, from.Send(t.Context(), to.PID(sink.Id), make([]byte, size/count)))
				}
				for range count {
					select {
					case <-got:
					case err := <-lost:
						require.NoError(t, err)
					}
				}
			},
		} {
			t.Run(kind+" "+name, func(t *testing.T) {
				onCluster(t, 2, longOutage, func(t *testing.T, c *actorstest.Cluster) {
					told := watching(c.Node(0), serving(c.Node(1), respond))
					time.AfterFunc(100*time.Millisecond, removal(c))
					transfer(t, c.Node(from), c.Node(1-from))
					finished := time.Now()
					<-told
					require.Less(t, time.Since(finished), time.Second)
				})
			})
		}
	}
}

func TestARemovedMemberCannotKeepItsSessionByTransferring(t *testing.T) {
	const limit = 3 * time.Second
	onCluster(t, 2, func(c *actors.Config) { c.OutageLimit = limit }, func(t *testing.T, c *actorstest.Cluster) {
		e, region := exposed(t, c, slowSize)
		began, data := time.Now(), make([]byte, slowSize)
		removal(c)()
		for e.Put(t.Context(), region.Key(), 0, data) == nil {
			require.Less(t, time.Since(began), limit+time.Second)
		}
	})
}

func TestASuccessorAtARemovedMembersAddressKeepsItsSession(t *testing.T) {
	onCluster(t, 2, longOutage, func(t *testing.T, c *actorstest.Cluster) {
		actors.ClusterRemote(c.Node(0).Node)
		e, err := c.Node(0).Connect(t.Context(), c.Node(1).Address())
		require.NoError(t, err)
		c.Node(0).System.EventStream.Publish(&cluster.ClusterTopology{Left: member(c.Node(1), "old"), Members: member(c.Node(1), "new")})
		time.Sleep(5 * time.Second)
		require.NoError(t, e.Err())
	})
}
