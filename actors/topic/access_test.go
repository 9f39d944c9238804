package topic_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"railyard/actors"
	"railyard/actors/topic"
)

func allowCluster(_ int, cfg *actors.Config) {
	cfg.Allow = []string{"gossip", "eventstream", "partition-activator*", cluster.PubSubDeliveryName, "open"}
}

// counter spawns an actor that counts its texts.
func (s *site) counter(node int, name string) (*actor.PID, *atomic.Int64) {
	count := new(atomic.Int64)
	pid, err := s.Node(node).System.Root.SpawnNamed(actor.PropsFromFunc(func(c actor.Context) {
		if _, ok := c.Message().(*wrapperspb.StringValue); ok {
			count.Add(1)
		}
	}), name)
	require.NoError(s.t, err)
	return pid, count
}

func (s *site) publishText(name string) {
	_, err := s.clusters[0].Publisher().Publish(s.ctx, name, wrapperspb.String("text"))
	require.NoError(s.t, err)
	time.Sleep(time.Second)
}

func TestPeerReachesOnlyActorsThatAllowLists(t *testing.T) {
	s := &site{configure: allowCluster}
	s.run(t, func(t *testing.T) {
		vault, robbed := s.counter(1, "vault")
		open, opened := s.counter(1, "open")
		own, owned := s.counter(1, "own")
		_, err := s.clusters[0].SubscribeByPid("news", vault)
		require.ErrorContains(t, err, "vault is not in Config.Allow")
		_, err = s.clusters[0].SubscribeByPid("news", open)
		require.NoError(t, err)
		_, err = s.clusters[1].SubscribeByPid("news", own)
		require.NoError(t, err)
		_, err = s.clusters[0].UnsubscribeByPid("news", own)
		require.Error(t, err)
		s.publishText("news")

		request := &cluster.DeliverBatchRequest{Topic: "news", Subscribers: new(cluster.Subscribers),
			PubSubBatch: &cluster.PubSubBatch{Envelopes: []proto.Message{wrapperspb.String("text")}}}
		for _, pid := range []*actor.PID{vault, open} {
			request.Subscribers.Subscribers = append(request.Subscribers.Subscribers,
				&cluster.SubscriberIdentity{Identity: &cluster.SubscriberIdentity_Pid{Pid: pid}})
		}
		require.NoError(t, s.node(0).Send(s.ctx, s.Node(1).PID(cluster.PubSubDeliveryName), request))
		time.Sleep(time.Second)
		require.Equal(t, []int64{0, 2, 1}, []int64{robbed.Load(), opened.Load(), owned.Load()})
		require.EqualValues(t, 1, s.lost(1))
	})
}

func TestSubscriptionWithoutASenderNeedsAllowToo(t *testing.T) {
	s := &site{configure: allowCluster}
	s.run(t, func(t *testing.T) {
		name := s.namesOn(1, "", 1)[0]
		vault, robbed := s.counter(1, "vault")
		open, opened := s.counter(1, "open")
		for _, pid := range []*actor.PID{vault, open} {
			subscriber := &cluster.SubscriberIdentity{Identity: &cluster.SubscriberIdentity_Pid{Pid: pid}}
			request := &cluster.SubscribeRequest{Subscriber: subscriber}
			require.NoError(t, s.node(client).Send(s.ctx, s.clusters[client].Get(name, cluster.TopicActorKind), request))
		}
		time.Sleep(time.Second)
		s.publishText(name)
		require.Equal(t, []int64{0, 1}, []int64{robbed.Load(), opened.Load()})
	})
}

func TestAuthorizeSeesTheSubscriberAndTheTypeOfEachPublication(t *testing.T) {
	var pid, grain inbox
	s := &site{reader: func() *actor.Props { return actor.PropsFromFunc(grain.Receive) }, configure: func(_ int, cfg *actors.Config) {
		cfg.Authorize = func(a actors.Access) error {
			if a.Message == "google.protobuf.BoolValue" && (strings.HasPrefix(a.Target, "$") || strings.Contains(a.Target, "-name")) {
				return errors.New("no flags")
			}
			return nil
		}
	}}
	s.run(t, func(t *testing.T) {
		key := s.keyOn(1) // the grain's own member does not know who has published
		require.NoError(t, events.Subscribe(s.ctx, s.node(0), key, s.spawn(client, pid.Receive)))
		require.NoError(t, events.Subscribe(s.ctx, s.node(0), key, s.grainOn(1)))
		_, err := s.clusters[0].Publisher().Publish(s.ctx, "events/"+key, wrapperspb.Bool(true))
		require.NoError(t, err)
		s.publish(key, 1, 2, 0)
		time.Sleep(time.Second)
		for _, in := range []*inbox{&pid, &grain} {
			gaps := in.requireAll(t, 2)
			require.Len(t, gaps, 1)
			require.ErrorIs(t, gaps[0], actors.ErrNotAllowed)
		}
	})
}

// store keeps the subscribers of protoactor's topics.
type store struct{ topics sync.Map }

func (s *store) Set(_ context.Context, name string, value *cluster.Subscribers) error {
	s.topics.Store(name, value)
	return nil
}

func (s *store) Get(_ context.Context, name string) (*cluster.Subscribers, error) {
	value, _ := s.topics.LoadOrStore(name, new(cluster.Subscribers))
	return value.(*cluster.Subscribers), nil
}

func (s *store) Clear(ctx context.Context, name string) error {
	return s.Set(ctx, name, new(cluster.Subscribers))
}

func TestApplicationsOwnKindStaysProtoactors(t *testing.T) {
	stored := new(store)
	props := actor.PropsFromProducerWithActorSystem(func(s *actor.ActorSystem) actor.Actor { return cluster.NewTopicActor(stored, s.Logger()) })
	s := &site{configure: allowCluster, kinds: []*cluster.Kind{cluster.NewKind(cluster.TopicActorKind, props)}}
	s.run(t, func(t *testing.T) {
		name := s.namesOn(1, "", 1)[0]
		var counts []*atomic.Int64
		for _, node := range []int{1, 2, client} {
			own, count := s.counter(node, "own")
			_, err := s.clusters[node].SubscribeByPid(name, own)
			require.NoError(t, err)
			vault, robbed := s.counter(node, "vault")
			_, err = s.clusters[0].SubscribeByPid(name, vault)
			require.NoError(t, err)
			counts = append(counts, count, robbed)
			require.ErrorIs(t, events.Publish(s.ctx, s.node(node), "key", event{}), topic.ErrNoTopics)
		}
		s.publishText(name)
		_, err := s.clusters[client].UnsubscribeByPid(name, s.Node(client).PID("own"))
		require.NoError(t, err)
		s.publishText(name)
		var got []int64
		for _, count := range counts {
			got = append(got, count.Load())
		}
		require.Equal(t, []int64{2, 0, 2, 0, 1, 0}, got)
		subscribers, _ := stored.Get(s.ctx, name)
		require.Len(t, subscribers.GetSubscribers(), 5)
	})
}
