package grain_test

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"railyard/actors/grain"
	"railyard/internal/support/testenv"
)

// inbox has the numbers that each subscriber has got.
type inbox struct {
	mu      sync.Mutex
	numbers map[string][]int64
}

func (in *inbox) receive(name string) actor.ReceiveFunc {
	return func(c actor.Context) {
		if m, ok := c.Message().(*wrapperspb.Int64Value); ok {
			in.mu.Lock()
			defer in.mu.Unlock()
			in.numbers[name] = append(in.numbers[name], m.GetValue())
		}
	}
}

func (in *inbox) of(name string) []int64 {
	in.mu.Lock()
	defer in.mu.Unlock()
	return slices.Clone(in.numbers[name])
}

// withTopic has a topic on member 2, and grains that record their publications as "grain".
func withTopic(t *testing.T, test func(f *farm, in *inbox, topic string)) {
	in := &inbox{numbers: make(map[string][]int64)}
	onFarm(t, receiving(in.receive("grain")), func(f *farm) { test(f, in, f.ownedBy(2, 1)[0]) })
}

func (f *farm) publish(from int, topic string, number int64) error {
	_, err := f.clusters[from].Publisher().Publish(f.t.Context(), topic, wrapperspb.Int64(number))
	return err
}

func (f *farm) replace(member int) {
	f.leave(member)
	f.Restart(member)
	time.Sleep(time.Second)
}

func TestSubscribersGetEachPublicationOnceWhileTheirTopicMoves(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	for name, move := range map[string]func(*farm){
		"deployment": func(f *farm) { f.replace(2) },
		"crash": func(f *farm) {
			f.Kill(2)
			time.Sleep(12 * time.Second)
			f.Restart(2)
		},
		"quick restart": func(f *farm) { f.Restart(2) },
	} {
		t.Run(name, func(t *testing.T) {
			withTopic(t, func(f *farm, in *inbox, topic string) {
				for _, i := range []int{1, client} {
					_, err := f.clusters[i].SubscribeWithReceive(topic, in.receive(fmt.Sprint("node ", i)))
					require.NoError(f.t, err)
				}
				_, err := f.clusters[client].SubscribeByClusterIdentity(topic, cluster.NewClusterIdentity(f.ownedBy(0, 1)[0], "kind"))
				require.NoError(f.t, err)
				var confirmed []int64
				var publishing sync.WaitGroup
				var over atomic.Bool
				publishing.Go(func() {
					for number := int64(0); !over.Load(); number++ {
						if f.publish(0, topic, number) == nil {
							confirmed = append(confirmed, number)
						}
						time.Sleep(time.Millisecond)
					}
				})
				time.Sleep(100 * time.Millisecond)
				move(f)
				time.Sleep(2 * time.Second)
				over.Store(true)
				publishing.Wait()
				time.Sleep(time.Second)
				require.Greater(f.t, len(confirmed), 300)
				for _, subscriber := range []string{"node 1", "node 3", "grain"} {
					got := in.of(subscriber)
					require.True(f.t, slices.IsSorted(got), subscriber)
					require.Len(f.t, slices.Compact(slices.Clone(got)), len(got), subscriber)
					missed := slices.DeleteFunc(slices.Clone(confirmed), func(n int64) bool { return slices.Contains(got, n) })
					require.Empty(f.t, missed, subscriber)
				}
			})
		})
	}
}

func TestGrainsSubscriptionOutlivesAllNodesAndEndsFromAny(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	withTopic(t, func(f *farm, in *inbox, topic string) {
		id := cluster.NewClusterIdentity("reader", "kind")
		_, err := f.clusters[client].SubscribeByClusterIdentity(topic, id)
		require.NoError(f.t, err)
		require.NoError(f.t, f.Stop(client))
		deploy := func(number int64) {
			for member := range client {
				f.replace(member)
			}
			require.NoError(f.t, f.publish(0, topic, number))
			time.Sleep(time.Second)
		}
		deploy(1)
		require.Equal(f.t, []int64{1}, in.of("grain"))

		f.Partition(0) // it misses the end, and returns with the subscription
		time.Sleep(12 * time.Second)
		_, err = f.clusters[1].UnsubscribeByClusterIdentity(topic, id)
		require.NoError(f.t, err)
		f.Heal()
		time.Sleep(10 * time.Second)
		require.NoError(f.t, f.publish(0, topic, 2))
		deploy(3)
		require.Equal(f.t, []int64{1}, in.of("grain"))

		_, err = f.clusters[0].SubscribeByClusterIdentity(topic, id)
		require.NoError(f.t, err)
		deploy(4)
		require.Equal(f.t, []int64{1, 4}, in.of("grain"))
	})
}

func TestUnsubscribeWinsOverAMove(t *testing.T) {
	withTopic(t, func(f *farm, in *inbox, topic string) {
		root := f.Node(client).System.Root
		var calls sync.WaitGroup
		var ends []func()
		for i := range 60 {
			pid, id := root.Spawn(actor.PropsFromFunc(in.receive("pid"))), cluster.NewClusterIdentity(fmt.Sprint(i, "-reader"), "kind")
			_, err := f.clusters[client].SubscribeByPid(topic, pid)
			require.NoError(f.t, err)
			_, err = f.clusters[0].SubscribeByClusterIdentity(topic, id)
			require.NoError(f.t, err)
			ends = append(ends, func() {
				time.Sleep(time.Duration(i) * time.Millisecond)
				from := f.clusters[[]int{1, client}[i%2]]
				if _, err := from.UnsubscribeByPid(topic, pid); err != nil {
					f.t.Error(err)
				}
				if _, err := from.UnsubscribeByClusterIdentity(topic, id); err != nil {
					f.t.Error(err)
				}
			})
		}
		for _, end := range ends {
			calls.Go(end)
		}
		var leaving sync.WaitGroup
		leaving.Go(func() { f.leave(2) })
		calls.Wait()
		require.NoError(f.t, f.publish(0, topic, 1))
		leaving.Wait()
		f.Restart(2)
		time.Sleep(time.Second)
		require.NoError(f.t, f.publish(0, topic, 2))
		time.Sleep(time.Second)
		require.Empty(f.t, in.of("pid"))
		require.Empty(f.t, in.of("grain"))
		for _, c := range f.clusters {
			require.Zero(f.t, grain.Held(c))
		}
	})
}

func TestSubscriptionEndsWithItsSubscriber(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	for name, end := range map[string]func(*farm, *inbox, *actor.PID){
		"stop": func(f *farm, _ *inbox, pid *actor.PID) { f.Node(client).System.Root.Stop(pid) },
		"reused name": func(f *farm, in *inbox, pid *actor.PID) {
			root := f.Node(client).System.Root
			require.NoError(f.t, root.StopFuture(pid).Wait())
			_, err := root.SpawnNamed(actor.PropsFromFunc(in.receive("pid")), pid.GetId())
			require.NoError(f.t, err)
		},
		"shutdown": func(f *farm, _ *inbox, _ *actor.PID) {
			require.NoError(f.t, f.Stop(client))
			f.Restart(client)
		},
		"crash": func(f *farm, _ *inbox, _ *actor.PID) { f.Restart(client) },
	} {
		t.Run(name, func(t *testing.T) {
			withTopic(t, func(f *farm, in *inbox, topic string) {
				pid, err := f.Node(client).System.Root.SpawnNamed(actor.PropsFromFunc(in.receive("pid")), "reader")
				require.NoError(f.t, err)
				_, err = f.clusters[1].SubscribeByPid(topic, pid)
				require.NoError(f.t, err)
				require.Positive(f.t, grain.Held(f.clusters[client]))
				end(f, in, pid)
				if time.Sleep(6 * time.Second); name == "crash" {
					time.Sleep(time.Minute) // a topic waits that long for a node that has vanished
				}
				for _, c := range f.clusters {
					require.Zero(f.t, grain.Held(c))
				}
			})
		})
	}
}

func TestSubscriberReturnsWithItsRemovedMember(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	withTopic(t, func(f *farm, in *inbox, topic string) {
		_, err := f.clusters[1].SubscribeWithReceive(topic, in.receive("pid"))
		require.NoError(f.t, err)
		f.Partition(1)
		time.Sleep(15 * time.Second)
		f.Heal()
		time.Sleep(10 * time.Second)
		require.NoError(f.t, f.publish(0, topic, 1))
		time.Sleep(time.Second)
		require.Equal(f.t, []int64{1}, in.of("pid"))
	})
}

func TestSubscriptionSurvivesTheStopOfItsTopicsActor(t *testing.T) {
	withTopic(t, func(f *farm, in *inbox, topic string) {
		_, err := f.clusters[client].SubscribeWithReceive(topic, in.receive("pid"))
		require.NoError(f.t, err)
		require.NoError(f.t, f.publish(0, topic, 1))
		require.NoError(f.t, f.Node(2).System.Root.StopFuture(f.clusters[2].Get(topic, cluster.TopicActorKind)).Wait())
		require.NoError(f.t, f.publish(0, topic, 2))
		time.Sleep(time.Second)
		require.Equal(f.t, []int64{1, 2}, in.of("pid"))
		require.Zero(f.t, f.Node(client).Snapshot().Topics.Gaps)
	})
}

func TestTopicWithoutSubscribersStops(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	withTopic(t, func(f *farm, _ *inbox, topic string) {
		require.NoError(f.t, f.publish(0, topic, 1))
		require.Equal(f.t, 1, f.Node(2).Snapshot().Topics.Running)
		time.Sleep(70 * time.Second)
		require.Zero(f.t, f.Node(2).Snapshot().Topics)
		require.Zero(f.t, f.clusters[2].GetClusterKind(cluster.TopicActorKind).Count())
	})
}

// A future goes to the topic's actor as it is, as do the requests of an application's own cluster.Context.
func TestTopicTakesProtoactorsOwnMessages(t *testing.T) {
	withTopic(t, func(f *farm, in *inbox, topic string) {
		pid := f.Node(1).System.Root.Spawn(actor.PropsFromFunc(in.receive("pid")))
		subscriber := &cluster.SubscriberIdentity{Identity: &cluster.SubscriberIdentity_Pid{Pid: pid}}
		for _, request := range []any{
			&cluster.SubscribeRequest{Subscriber: subscriber}, &cluster.PubSubBatch{Envelopes: []proto.Message{wrapperspb.Int64(1)}},
			&cluster.UnsubscribeRequest{Subscriber: subscriber}, &cluster.PubSubBatch{Envelopes: []proto.Message{wrapperspb.Int64(2)}},
		} {
			future, err := f.clusters[0].RequestFuture(topic, cluster.TopicActorKind, request)
			require.NoError(f.t, err)
			require.NoError(f.t, future.Wait())
			time.Sleep(time.Second)
		}
		require.Equal(f.t, []int64{1}, in.of("pid"))
	})
}

// The farm's client has no cluster that its node would leave.
func TestShutdownOfAClusterAssembledByHandLetsSubscribersCatchUp(t *testing.T) {
	withTopic(t, func(f *farm, in *inbox, topic string) {
		_, err := f.clusters[client].SubscribeWithReceive(topic, func(c actor.Context) {
			time.Sleep(100 * time.Millisecond)
			in.receive("pid")(c)
		})
		require.NoError(f.t, err)
		for number := range int64(20) {
			require.NoError(f.t, f.publish(0, topic, number))
		}
		require.NoError(f.t, f.Node(client).Shutdown(f.t.Context()))
		require.Len(f.t, in.of("pid"), 20)
	})
}
