package membership_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/actors/grain"
	"railyard/actors/membership"
	"railyard/discovery"
	"railyard/internal/support/bubble"
	"railyard/snapshot"
)

func TestGossipFromBeforeTheQuorumReachesEverybody(t *testing.T) {
	late := true
	onSite(t, func(i int, s *settings) { s.Quorum, s.absent = 3, late && i == 2 }, func(s *site) {
		s.clusters[0].Gossip.SetState("color", wrapperspb.String("red"))
		time.Sleep(2 * time.Second)
		late = false
		require.NoError(s.t, s.Stop(2))
		s.Restart(2)
		time.Sleep(5 * time.Second)
		for _, c := range s.clusters {
			state, err := c.Gossip.GetState("color")
			require.NoError(s.t, err)
			require.Len(s.t, state, 1)
		}
	})
}

// subscriptions is the store of one topic.
type subscriptions struct {
	mu     sync.Mutex
	stored *cluster.Subscribers
}

func (s *subscriptions) Set(_ context.Context, _ string, value *cluster.Subscribers) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stored = value
	return nil
}

func (s *subscriptions) Get(context.Context, string) (*cluster.Subscribers, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.stored, nil
}

func (s *subscriptions) Clear(ctx context.Context, key string) error { return s.Set(ctx, key, nil) }

func TestAStoredSubscriptionOutlivesANewID(t *testing.T) {
	for _, home := range []int{0, 2} {
		store := new(subscriptions)
		topics := cluster.NewKind(cluster.TopicActorKind, actor.PropsFromProducerWithActorSystem(func(system *actor.ActorSystem) actor.Actor {
			return cluster.NewTopicActor(store, system.Logger())
		}))
		onSite(t, func(_ int, s *settings) { s.others = []*cluster.Kind{topics} }, func(s *site) {
			topic := "news"
			for s.clusters[0].Get(topic, cluster.TopicActorKind).GetAddress() != s.Address(home, 0) {
				topic += "+"
			}
			var received atomic.Int64
			_, err := s.clusters[2].SubscribeWithReceive(topic, func(c actor.Context) {
				if _, ok := c.Message().(*wrapperspb.StringValue); ok {
					received.Add(1)
				}
			})
			require.NoError(s.t, err)
			s.Partition(2)
			time.Sleep(4500 * time.Millisecond)
			s.Heal()
			time.Sleep(10 * time.Second)
			require.EqualValues(s.t, 1, s.Node(2).Snapshot().Cluster.QuorumLosses)
			_, err = s.clusters[0].Publisher().Publish(s.t.Context(), topic, wrapperspb.String("hello"))
			require.NoError(s.t, err)
			time.Sleep(time.Second)
			require.EqualValues(s.t, 1, received.Load())
		})
	}
}

func TestAMemberCallsGrainsInSetupButGetsNoneYet(t *testing.T) {
	var setup func(*actors.Node) error // unlike actorstest.Setup, it holds the peers' messages
	joined := false
	onSite(t, func(_ int, s *settings) { s.absent = joined }, func(s *site) {
		require.NoError(s.t, s.stop(2))
		require.NoError(s.t, s.Stop(2))
		setup = func(n *actors.Node) error {
			s.join(s.Node(2))
			joined = true
			for id := range grains {
				home, err := s.ask(2, id, "cart")
				assert.NoError(s.t, err)
				assert.NotEqual(s.t, n.Address(), home)
			}
			return nil
		}
		s.Restart(2)
		time.Sleep(100 * time.Millisecond)
		require.Equal(s.t, 3, s.homes(0, "cart"))
	}, actorstest.Configure(func(_ int, cfg *actors.Config) { cfg.Setup = setup }))
}

func TestSnapshotShowsASilentMember(t *testing.T) {
	onSite(t, nil, func(s *site) {
		requireThird := func(state snapshot.MemberState, since time.Time, tolerance time.Duration) {
			third := s.Node(0).Snapshot().Members[2]
			require.Equal(s.t, s.Address(2, 0), third.Address)
			require.Equal(s.t, state, third.State)
			require.WithinDuration(s.t, since, third.Since, tolerance)
		}
		cut := time.Now()
		s.Partition(2)
		time.Sleep(2 * time.Second)
		requireThird(snapshot.MemberSilent, cut, 500*time.Millisecond)
		s.Heal()
		time.Sleep(5 * time.Second)
		requireThird(snapshot.MemberUp, cut.Add(3*time.Second), time.Second)
	})
}

// startProbe counts the members in protoactor's list at the moment when a provider has started.
type startProbe struct {
	cluster.ClusterProvider
	members int
}

func (p *startProbe) StartMember(c *cluster.Cluster) error {
	err := p.ClusterProvider.StartMember(c)
	p.members = c.MemberList.Members().Len()
	return err
}

// protoactor reads its list without a lock, so a later change would race with the application's first read.
func TestLoneMemberIsListedWhenItsProviderHasStarted(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var probe startProbe
		actorstest.New(t, 1, actorstest.Setup(func(n *actorstest.Node) {
			provider, err := membership.New(n.Node, membership.Config{Seeds: discovery.Static(n.Address()), Quorum: 1})
			require.NoError(t, err)
			probe.ClusterProvider = provider
			cluster.New(n.System, cluster.Configure("shop", &probe, grain.Lookup(n.Node), actors.ClusterRemote(n.Node))).StartMember()
		}))
		require.Equal(t, 1, probe.members)
	})
}
