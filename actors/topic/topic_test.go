package topic_test

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	"github.com/asynkron/protoactor-go/router"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/actors/topic"
	"railyard/internal/support/bubble"
	"railyard/internal/support/testenv"
	"railyard/rma"
	"railyard/snapshot"
)

// follow has an iterator fill an inbox.
func (s *site) follow(node int, key string, in *inbox) {
	all, err := events.Follow(s.ctx, s.node(node), key)
	require.NoError(s.t, err)
	go func() {
		for e, err := range all {
			if err != nil {
				in.add(err)
			} else if in.add(e); in.work != nil {
				in.work(nil, e.Number)
			}
		}
	}()
}

func TestEachSortOfSubscriberGetsWhatIsPublishedWhileItHasSubscribed(t *testing.T) {
	var local, remote, grain, iterator inbox
	s := &site{reader: func() *actor.Props { return actor.PropsFromFunc(grain.Receive) }}
	s.run(t, func(t *testing.T) {
		key, n := s.keyOn(2), s.node(client)
		here, there, id := s.spawn(client, local.Receive), s.spawn(1, remote.Receive), s.grainOn(1)
		s.publish(key, 100, 101, 0)
		for range 2 {
			require.NoError(t, events.Subscribe(s.ctx, n, key, here))
			require.NoError(t, events.Subscribe(s.ctx, n, key, there))
			require.NoError(t, events.Subscribe(s.ctx, n, key, id))
		}
		s.follow(client, key, &iterator)
		s.publish("another", 100, 101, 0)
		require.NoError(t, events.Publish(s.ctx, n, key, event{Number: 0}, event{Number: 1}))
		time.Sleep(time.Second)
		require.Equal(t, snapshot.Topics{Subscribers: 2}, n.Snapshot().Topics)
		require.NoError(t, events.Unsubscribe(s.ctx, s.node(0), key, here))
		require.NoError(t, events.Unsubscribe(s.ctx, s.node(0), key, there))
		require.NoError(t, events.Unsubscribe(s.ctx, s.node(0), key, id))
		s.publish(key, 2, 3, 0)
		time.Sleep(time.Second)
		for _, in := range []*inbox{&local, &remote, &grain} {
			require.Empty(t, in.requireAll(t, 2))
		}
		require.Empty(t, iterator.requireAll(t, 3))
	})
}

func TestNewSubscriberGetsNothingOfItsNodesBacklog(t *testing.T) {
	s := &site{configure: smallMemory}
	s.run(t, func(t *testing.T) {
		key, slow, late := s.keyOn(2), &inbox{work: s.taking(100 * time.Millisecond)}, new(inbox)
		s.follow(client, key, slow)
		s.publish(key, 100, 150, 16<<10)
		s.follow(client, key, late)
		s.publish(key, 0, 1, 0)
		time.Sleep(10 * time.Second)
		require.Empty(t, late.requireAll(t, 1))
	})
}

func TestFollowEndsWithItsLoopItsContextOrItsNode(t *testing.T) {
	s := new(site)
	s.run(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(s.ctx)
		var loops sync.WaitGroup
		for i, ctx := range []context.Context{s.ctx, ctx, s.ctx} {
			all, err := events.Follow(ctx, s.node(client), "key")
			require.NoError(t, err)
			loops.Go(func() {
				for _, gap := range all {
					if gap != nil || i == 0 {
						break
					}
				}
			})
		}
		s.publish("key", 0, 1, 0)
		time.Sleep(time.Second)
		require.Equal(t, 2, s.node(client).Snapshot().Topics.Subscribers)
		cancel()
		time.Sleep(time.Second)
		require.Equal(t, 1, s.node(client).Snapshot().Topics.Subscribers)
		require.NoError(t, s.Stop(client))
		loops.Wait()
	})
}

func TestTopicsCarryWhatNodesCan(t *testing.T) {
	type listed struct{ Text string }
	s := &site{configure: func(_ int, cfg *actors.Config) { cfg.JSONTypes = map[string]any{"listed": listed{}} }}
	s.run(t, func(*testing.T) {
		carry(s, topic.New[[]byte]("bytes"), []byte("text"))
		carry(s, topic.New[string]("strings"), "text")
		carry(s, topic.New[*event]("pointers"), &event{1, "text"})
		carry(s, topic.New[listed]("listed"), listed{"text"})
		carry(s, topic.New[any]("anything"), any(listed{"text"}))
		texts := topic.New[*wrapperspb.StringValue]("texts")
		all, err := texts.Follow(s.ctx, s.node(1), "key")
		require.NoError(s.t, err)
		_, err = s.clusters[client].Publisher().Publish(s.ctx, "texts/key", wrapperspb.String("text"))
		require.NoError(s.t, err)
		for text, gap := range all {
			require.NoError(s.t, gap)
			require.Equal(s.t, "text", text.GetValue())
			break
		}
	})
}

func carry[E any](s *site, family topic.Topic[E], value E) {
	all, err := family.Follow(s.ctx, s.node(1), "")
	require.NoError(s.t, err)
	require.NoError(s.t, family.Publish(s.ctx, s.node(client), "", value))
	for got, err := range all {
		require.NoError(s.t, err)
		require.Equal(s.t, value, got)
		return
	}
	require.Fail(s.t, "the loop has ended")
}

func TestUnknownTypeIsAGapThatNamesIt(t *testing.T) {
	file, err := protodesc.NewFile(&descriptorpb.FileDescriptorProto{Name: new("next.proto"), Package: new("next"), Syntax: new("proto3"),
		MessageType: []*descriptorpb.DescriptorProto{{Name: new("Refund")}}}, nil)
	require.NoError(t, err)
	s := new(site)
	s.run(t, func(t *testing.T) {
		var in inbox
		s.follow(1, "key", &in)
		_, err := s.clusters[0].Publisher().Publish(s.ctx, "events/key", dynamicpb.NewMessage(file.Messages().Get(0)))
		require.NoError(t, err)
		_, err = s.clusters[0].Publisher().Publish(s.ctx, "events/key", wrapperspb.Bool(true))
		require.NoError(t, err)
		s.publish("key", 2, 3, 0)
		require.Contains(t, s.log.String(), "next.Refund")
		gaps := in.requireAll(t, 3)
		require.Len(t, gaps, 2)
		require.ErrorIs(t, gaps[0], actors.ErrUnknownType)
		require.ErrorContains(t, gaps[0], "next.Refund")
		require.ErrorContains(t, gaps[1], "BoolValue")
		require.EqualValues(t, 2, s.lost(1))
	})
}

func TestBadInputFailsAtOnce(t *testing.T) {
	type hidden struct{ number int }
	s := &site{configure: smallMemory}
	s.run(t, func(t *testing.T) {
		n, began := s.node(client), time.Now()
		require.ErrorContains(t, topic.Topic[event]{}.Publish(s.ctx, n, "key"), "needs a name")
		require.ErrorContains(t, topic.New[event]("a/b").Publish(s.ctx, n, "key"), "without a slash")
		require.ErrorContains(t, topic.New[hidden]("hidden").Publish(s.ctx, n, "key", hidden{1}), "number")
		require.ErrorContains(t, topic.New[int]("events").Publish(s.ctx, n, "key", 1), "declared with the type topic_test.event")
		require.ErrorIs(t, topic.New[any]("anything").Publish(s.ctx, n, "key", event{}), actors.ErrNotProtobuf)
		require.ErrorIs(t, events.Publish(s.ctx, n, strings.Repeat("k", 1000), event{}), rma.ErrTooLarge)
		require.ErrorIs(t, events.Publish(s.ctx, n, "key", event{Text: strings.Repeat("x", 256<<10)}), rma.ErrTooLarge)
		_, err := events.Follow(s.ctx, n, "\xff")
		require.ErrorIs(t, err, rma.ErrMalformed)
		require.ErrorIs(t, events.Subscribe(s.ctx, n, "key", (*actor.PID)(nil)), actors.ErrNoTarget)
		require.ErrorIs(t, events.Subscribe(s.ctx, n, "key", (*cluster.ClusterIdentity)(nil)), actors.ErrNoTarget)
		require.ErrorIs(t, events.Subscribe(s.ctx, n, "key", s.Node(client).PID("nobody")), actor.ErrDeadLetter)
		require.ErrorContains(t, events.Subscribe(s.ctx, n, "key", s.Node(1).PID("nobody")), "dead letter")
		require.ErrorContains(t, events.Subscribe(s.ctx, n, "key", cluster.NewClusterIdentity("a", "raeder")), "no member has this kind")
		require.Less(t, time.Since(began), time.Second)
	})
	bubble.Test(t, func(t *testing.T) {
		require.ErrorIs(t, events.Publish(t.Context(), actorstest.New(t, 1).Node(0).Node, "key"), topic.ErrNoTopics)
	})
}

func TestCallsEndWithTheirTime(t *testing.T) {
	s := new(site)
	s.run(t, func(t *testing.T) {
		s.Partition(client)
		ctx, cancel := context.WithTimeout(s.ctx, time.Second)
		defer cancel()
		began := time.Now()
		require.ErrorIs(t, events.Subscribe(ctx, s.node(client), "key", s.spawn(client, new(inbox).Receive)), context.DeadlineExceeded)
		_, err := s.clusters[client].Publisher().Publish(s.ctx, "news", wrapperspb.Bool(true), cluster.WithTimeout(time.Second))
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.Equal(t, 2*time.Second, time.Since(began))
	})
}

func hidingMailbox() actor.Mailbox {
	inner := actor.Unbounded()()
	return &hiding{post: inner.PostUserMessage, system: inner.PostSystemMessage, register: inner.RegisterHandlers, count: inner.UserMessageCount}
}

// hiding is a mailbox that keeps its actor where no hooks can be attached.
type hiding struct {
	post, system func(any)
	register     func(actor.MessageInvoker, actor.Dispatcher)
	count        func() int
}

func (h *hiding) PostUserMessage(m any)                                       { h.post(m) }
func (h *hiding) PostSystemMessage(m any)                                     { h.system(m) }
func (h *hiding) RegisterHandlers(i actor.MessageInvoker, d actor.Dispatcher) { h.register(i, d) }
func (h *hiding) UserMessageCount() int                                       { return h.count() }
func (*hiding) Start()                                                        {}

// Each subscriber is stuck once, beside one that is quick.
func TestStuckSubscriberGetsAnExactGapWhateverItsMailbox(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	const count = 120
	for name, mailbox := range map[string]actor.MailboxProducer{
		"unbounded": actor.Unbounded(), "bounded": actor.Bounded(2), "dropping": actor.BoundedDropping(2),
		"priority": actor.UnboundedPriority(), "hiding": hidingMailbox,
	} {
		t.Run(name, func(t *testing.T) {
			var pid, grain, quick inbox
			s := &site{configure: smallMemory, reader: func() *actor.Props { return actor.PropsFromFunc(grain.Receive, actor.WithMailbox(mailbox)) }}
			pid.work, grain.work = s.stuckAt(3), s.stuckAt(3)
			s.run(t, func(t *testing.T) {
				key, stuck := s.keyOn(2), s.spawn(client, pid.Receive, actor.WithMailbox(mailbox))
				require.NoError(t, events.Subscribe(s.ctx, s.node(client), key, stuck))
				require.NoError(t, events.Subscribe(s.ctx, s.node(client), key, s.grainOn(1)))
				s.follow(client, key, &quick)
				began := time.Now()
				s.publish(key, 0, count, 16<<10)
				require.InDelta(t, 6, time.Since(began).Seconds(), 1)
				require.Greater(t, s.node(client).Snapshot().Topics.Lag, uint64(count/2))
				require.Equal(t, "events/"+key, s.node(2).Snapshot().Topics.LagTopic)
				time.Sleep(20 * time.Second)
				require.Empty(t, quick.requireAll(t, count))
				for node, in := range map[int]*inbox{client: &pid, 1: &grain} {
					gaps := in.requireAll(t, count)
					require.Len(t, gaps, 1)
					require.EqualValues(t, gaps[0].Missed, s.lost(node))
					require.EqualValues(t, 1, s.node(node).Snapshot().Topics.Gaps)
				}
				require.Contains(t, s.log.String(), "a topic goes on without a subscriber that is stuck")
			})
		})
	}
}

// lossy is a mailbox that drops every other message. After a drop, actor.BoundedDropping never goes idle, which would stop virtual time.
type lossy struct {
	actor.Mailbox
	posts atomic.Int64
}

func (l *lossy) PostUserMessage(message any) {
	if l.posts.Add(1)%2 == 0 {
		l.Mailbox.PostUserMessage(message)
	}
}

func TestMailboxThatDropsDelaysAPublicationAndLosesNone(t *testing.T) {
	var pid, grain inbox
	mailbox := actor.WithMailbox(func() actor.Mailbox { return &lossy{Mailbox: actor.Unbounded()()} })
	s := &site{reader: func() *actor.Props { return actor.PropsFromFunc(grain.Receive, mailbox) }}
	s.run(t, func(t *testing.T) {
		require.NoError(t, events.Subscribe(s.ctx, s.node(1), "key", s.spawn(1, pid.Receive, mailbox)))
		require.NoError(t, events.Subscribe(s.ctx, s.node(1), "key", s.grainOn(1)))
		s.publish("key", 0, 5, 0)
		time.Sleep(10 * time.Second)
		require.Empty(t, pid.requireAll(t, 5))
		require.Empty(t, grain.requireAll(t, 5))
	})
}

func TestRouterAndRestartingActorGetEachPublicationOnce(t *testing.T) {
	s := new(site)
	s.run(t, func(t *testing.T) {
		var routed inbox
		restarting := inbox{work: func(_ actor.Context, number int) {
			if number%10 == 3 {
				panic("a bug")
			}
		}}
		pool := s.Node(1).System.Root.Spawn(router.NewRoundRobinPool(2, actor.WithFunc(routed.Receive)))
		require.NoError(t, events.Subscribe(s.ctx, s.node(1), "key", pool))
		require.NoError(t, events.Subscribe(s.ctx, s.node(1), "key", s.spawn(1, restarting.Receive)))
		all := make([]event, 30)
		for i := range all {
			all[i].Number = i
		}
		require.NoError(t, events.Publish(s.ctx, s.node(0), "key", all...))
		time.Sleep(time.Second)
		require.Empty(t, routed.requireAll(t, len(all)))
		require.Empty(t, restarting.requireAll(t, len(all)))
	})
}

func TestPublishersWaitForASlowSubscriberOfTheirOwnTopic(t *testing.T) {
	const count = 150
	s := &site{configure: smallMemory}
	s.run(t, func(t *testing.T) {
		keys, slow, quick := s.namesOn(2, "events/", 2), &inbox{work: s.taking(100 * time.Millisecond)}, new(inbox)
		s.follow(client, keys[0], slow)
		s.follow(client, keys[1], quick)
		began := time.Now()
		s.publish(keys[0], 0, count, 16<<10)
		require.Greater(t, time.Since(began), 7*time.Second)
		for _, node := range []int{2, client} {
			require.InDelta(t, 512<<10, s.node(node).Memory().Messages, 128<<10)
		}
		began = time.Now()
		s.publish(keys[1], 0, 10, 0)
		time.Sleep(50 * time.Millisecond)
		require.Empty(t, quick.requireAll(t, 10))
		require.Less(t, time.Since(began), time.Second)
		time.Sleep(10 * time.Second)
		require.Empty(t, slow.requireAll(t, count))
		require.Less(t, s.node(2).Memory().Messages+s.node(client).Memory().Messages, uint64(4<<10))
	})
}

// One key's publications wait in the mailbox for more than 5 s, behind those of the other.
func TestSlowSubscriberOfTwoKeysGetsNoGap(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	const count = 4000
	s := &site{configure: smallMemory}
	s.run(t, func(t *testing.T) {
		in := &inbox{work: s.taking(50 * time.Millisecond)}
		pid := s.spawn(client, in.Receive)
		var publishers sync.WaitGroup
		for _, key := range s.namesOn(2, "events/", 2) {
			require.NoError(t, events.Subscribe(s.ctx, s.node(client), key, pid))
			publishers.Go(func() {
				assert.NoError(t, events.Publish(s.ctx, s.node(0), key, make([]event, count)...))
			})
		}
		publishers.Wait()
		time.Sleep(30 * time.Second)
		require.Zero(t, s.node(client).Snapshot().Topics.Gaps)
		require.NotContains(t, s.log.String(), "a subscriber that is stuck")
	})
}

// The publications wait in the mailbox for 20 s, behind the subscriber's other work.
func TestSubscriberWithABacklogGetsNoGap(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	const count = 300
	for _, isGrain := range []bool{false, true} {
		var in inbox
		s := &site{configure: smallMemory}
		receive := func(c actor.Context) {
			if _, isJob := c.Message().([]byte); isJob {
				s.taking(time.Second)(c, 0)
			}
			in.Receive(c)
		}
		s.reader = func() *actor.Props { return actor.PropsFromFunc(receive) }
		s.run(t, func(t *testing.T) {
			key, pid := s.keyOn(2), s.spawn(client, receive)
			if id := s.grainOn(1); isGrain {
				require.NoError(t, events.Subscribe(s.ctx, s.node(client), key, id))
				pid = s.clusters[client].Get(id.Identity, id.Kind)
			} else {
				require.NoError(t, events.Subscribe(s.ctx, s.node(client), key, pid))
			}
			for range 20 {
				s.Node(client).System.Root.Send(pid, []byte{0})
			}
			s.publish(key, 0, count, 16<<10)
			time.Sleep(30 * time.Second)
			require.Empty(t, in.requireAll(t, count))
		})
	}
}

// The ends of other subscriptions keep the client's polls short while the member is removed.
func TestSubscriberLeavesARemovedMemberThatItCanStillReach(t *testing.T) {
	s := new(site)
	s.run(t, func(t *testing.T) {
		keys, in, other := s.namesOn(2, "events/", 100), new(inbox), s.spawn(client, new(inbox).Receive)
		s.follow(client, keys[0], in)
		for _, key := range keys[1:] {
			require.NoError(t, events.Subscribe(s.ctx, s.node(client), key, other))
		}
		s.Separate(2, 0)
		s.Separate(2, 1)
		for _, key := range keys[1:] {
			require.NoError(t, events.Unsubscribe(s.ctx, s.node(client), key, other))
			time.Sleep(200 * time.Millisecond)
		}
		time.Sleep(5 * time.Second)
		s.publish(keys[0], 0, 1, 0)
		time.Sleep(time.Second)
		require.Len(t, in.requireAll(t, 1), 1)
	})
}

// The grain stops itself after every third publication, in the middle of deliveries, while all members are replaced. Then its
// topic's member crashes twice, and is back at once the first time.
func TestGrainGetsEachPublicationOnceAndAGapAfterACrash(t *testing.T) {
	const count = 200
	var in inbox
	s := &site{reader: func() *actor.Props { return actor.PropsFromFunc(in.Receive) }}
	in.work = func(c actor.Context, number int) {
		if s.taking(50*time.Millisecond)(c, number); number%3 == 0 {
			c.Stop(c.Self())
		}
	}
	s.run(t, func(t *testing.T) {
		key := s.keyOn(2)
		require.NoError(t, events.Subscribe(s.ctx, s.node(client), key, s.grainOn(2)))
		s.publish(key, 0, count, 0)
		for member := range client {
			require.NoError(t, s.Stop(member))
			s.Restart(member)
			time.Sleep(2 * time.Second)
		}
		time.Sleep(15 * time.Second)
		require.Empty(t, in.requireAll(t, count))
		s.Restart(2)
		time.Sleep(20 * time.Second)
		gaps := in.requireAll(t, count)
		require.NotEmpty(t, gaps)
		require.EqualValues(t, -1, gaps[0].Missed)
		s.Kill(2)
		time.Sleep(20 * time.Second)
		require.Len(t, in.requireAll(t, count), len(gaps)+1)
	})
}

func TestShutdownLetsSubscribersCatchUpOrReturnsAnError(t *testing.T) {
	for name, c := range map[string]struct {
		node  int
		stuck bool
	}{"member of the topic": {node: 2}, "client": {node: client}, "stuck": {node: 1, stuck: true}} {
		t.Run(name, func(t *testing.T) {
			s := new(site)
			s.run(t, func(t *testing.T) {
				key, in := s.keyOn(2), &inbox{work: s.taking(100 * time.Millisecond)}
				if c.stuck {
					in.work = s.stuckAt(9)
				}
				require.NoError(t, events.Subscribe(s.ctx, s.node(c.node), key, s.spawn(c.node, in.Receive)))
				s.publish(key, 0, 80, 0)
				if err := s.node(c.node).Shutdown(s.ctx); c.stuck {
					require.ErrorContains(t, err, "lost during the shutdown: 70")
				} else {
					require.NoError(t, err)
					require.Empty(t, in.requireAll(t, 80))
				}
			})
		})
	}
}

func TestShutdownWaitsForASlowSubscriberOfTwoKeys(t *testing.T) {
	const count = 250
	s := new(site)
	s.run(t, func(t *testing.T) {
		in := &inbox{work: s.taking(50 * time.Millisecond)}
		pid := s.spawn(client, in.Receive)
		for _, key := range []string{"a", "b"} {
			require.NoError(t, events.Subscribe(s.ctx, s.node(client), key, pid))
			require.NoError(t, events.Publish(s.ctx, s.node(0), key, make([]event, count)...))
		}
		ctx, cancel := context.WithTimeout(s.ctx, time.Minute)
		defer cancel()
		require.NoError(t, s.node(client).Shutdown(ctx))
		in.mu.Lock()
		defer in.mu.Unlock()
		require.Len(t, in.numbers, 2*count)
	})
}

func TestWholeClusterStopsAtOnceWithoutALoss(t *testing.T) {
	s := new(site)
	s.run(t, func(t *testing.T) {
		var all [client + 1]inbox
		key := s.keyOn(2)
		for node := range all {
			all[node].work = s.taking(10 * time.Millisecond)
			s.follow(node, key, &all[node])
		}
		s.publish(key, 0, 50, 0)
		began, failures := time.Now(), make(chan error, len(all))
		for node := range all {
			go func() { failures <- s.node(node).Shutdown(s.ctx) }()
		}
		for range all {
			require.NoError(t, <-failures)
		}
		require.Less(t, time.Since(began), 5*time.Second)
		for node := range all {
			require.Empty(t, all[node].requireAll(t, 50))
		}
	})
}
