package membership_test

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/actors/grain"
	"railyard/actors/membership"
	"railyard/discovery"
	"railyard/internal/support/bubble"
	"railyard/internal/support/testenv"
	"railyard/rma"
	"railyard/snapshot"
)

const leaver, client = 2, 3

var joinConfig = membership.Config{Seeds: discovery.Static("node0-rail0:7400", "node1-rail0:7400"), Quorum: 2}

// service has three members and a client, all from Join.
type service struct {
	*actorstest.Cluster
	t        *testing.T
	clusters [4]*cluster.Cluster
	logs     [4]*observer.ObservedLogs
	stuckFor time.Duration
	stopped  chan error // the result of a grain's Shutdown

	mu       sync.Mutex
	running  map[string]int
	overlaps int
	cleanUps int
}

func withService(t *testing.T, test func(*service)) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // as in onSite
	bubble.Test(t, func(t *testing.T) {
		s := &service{t: t, running: make(map[string]int), stopped: make(chan error, 1)}
		s.Cluster = actorstest.New(t, 4, actorstest.Links(time.Millisecond, 0), actorstest.Configure(s.configure))
		time.Sleep(time.Second)
		test(s)
		s.mu.Lock()
		defer s.mu.Unlock()
		require.Zero(t, s.overlaps)
	})
}

func (s *service) configure(i int, cfg *actors.Config) {
	core, logs := observer.New(zap.WarnLevel)
	cfg.Logger = zap.New(core)
	s.logs[i] = logs
	cfg.Setup = func(n *actors.Node) (err error) {
		var options []cluster.ConfigOption
		if i != client {
			options = append(options, cluster.WithKinds(cluster.NewKind("cart", actor.PropsFromProducer(s.produce))))
		}
		s.clusters[i], err = membership.Join(n, "shop", joinConfig, options...)
		return err
	}
}

func (s *service) count(identity string, change int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.running[identity] += change
	if s.running[identity] > 1 {
		s.overlaps++
	}
	if change < 0 {
		s.cleanUps++
	}
}

func (s *service) produce() actor.Actor {
	var identity string
	return actor.ReceiveFunc(func(c actor.Context) {
		switch m := c.Message().(type) {
		case *cluster.ClusterInit:
			identity = m.Identity.GetIdentity()
			s.count(identity, 1)
		case *actor.Stopping:
			time.Sleep(50 * time.Millisecond)
			s.count(identity, -1)
		case []byte:
			s.serve(c, string(m))
		}
	})
}

func (s *service) serve(c actor.Context, request string) {
	node := actors.NodeOf(c)
	switch request {
	case "busy":
		actors.Await(c, func(ctx context.Context) (struct{}, error) {
			<-ctx.Done()
			return struct{}{}, nil
		}, func(struct{}, error) {})
	case "slow":
		actors.Await(c, func(context.Context) (struct{}, error) {
			time.Sleep(1500 * time.Millisecond)
			return struct{}{}, nil
		}, func(struct{}, error) { c.Respond([]byte{}) })
		return
	case "stuck":
		c.Respond([]byte{})
		fallthrough
	case "hang":
		time.Sleep(s.stuckFor)
		return
	case "fail":
		c.Respond(errors.New("no funds"))
		return
	case "fail as generated code does":
		c.Respond(cluster.NewGrainErrorResponse(cluster.ErrorReason_ABORTED, "no funds"))
		return
	case "ignore":
		return
	case "shutdown":
		s.stopped <- shutdownWithin(context.Background(), node)
	case "shutdown in a continuation":
		actors.Await(c, func(context.Context) (struct{}, error) { return struct{}{}, nil }, func(struct{}, error) {
			s.stopped <- shutdownWithin(context.Background(), node)
		})
	case "shutdown in an Await":
		actors.Await(c, func(ctx context.Context) (struct{}, error) {
			s.stopped <- shutdownWithin(ctx, node)
			return struct{}{}, nil
		}, func(struct{}, error) {})
	}
	c.Respond([]byte{})
}

func shutdownWithin(ctx context.Context, node *actors.Node) error {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	return node.Shutdown(ctx)
}

func (s *service) ask(from int, identity, request string) error {
	ctx, cancel := context.WithTimeout(context.Background(), 15*time.Second)
	defer cancel()
	_, err := grain.Ask[[]byte](ctx, s.Node(from).Node, s.clusters[from], identity, "cart", []byte(request))
	return err
}

// grainsOf starts grains on a member.
func (s *service) grainsOf(member, count int) (identities []string) {
	for i := 0; len(identities) < count; i++ {
		identity := fmt.Sprint(i*7919, "-cart")
		if s.clusters[0].Get(identity, "cart").GetAddress() == s.Node(member).Address() {
			identities = append(identities, identity)
		}
	}
	return identities
}

// load calls the grains from a member and from the client, in both ways, until its result is called.
func (s *service) load(identities []string) (end func()) {
	var over atomic.Bool
	var callers sync.WaitGroup
	for _, identity := range identities {
		for _, from := range []int{0, client} {
			callers.Go(func() {
				for ; !over.Load(); time.Sleep(23 * time.Millisecond) {
					assert.NoError(s.t, s.ask(from, identity, "read"))
					_, err := s.clusters[from].Request(identity, "cart", []byte("read"))
					assert.NoError(s.t, err)
				}
			})
		}
	}
	return func() {
		over.Store(true)
		callers.Wait()
	}
}

func (s *service) shutdown(node int, limit time.Duration) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	began := time.Now()
	err := s.Node(node).Shutdown(ctx)
	return time.Since(began), err
}

func (s *service) requireGoodbye() {
	s.t.Helper()
	time.Sleep(15 * time.Second)
	status := s.Node(0).Snapshot().Cluster
	require.EqualValues(s.t, 1, status.Left)
	require.Zero(s.t, status.Failed)
}

func TestShutdownIsTheWholeStopOfAJoinedMember(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	for _, limit := range []time.Duration{time.Second, 5 * time.Second, 30 * time.Second} {
		for _, request := range []string{"read", "busy", "stuck"} {
			t.Run(fmt.Sprint(limit, "/", request), func(t *testing.T) {
				withService(t, func(s *service) {
					s.stuckFor = min(limit+3*time.Second, 18*time.Second)
					identities := s.grainsOf(leaver, 3)
					end := s.load(identities[1:])
					defer end()
					require.NoError(s.t, s.ask(0, identities[0], request))
					took, err := s.shutdown(leaver, limit)
					require.LessOrEqual(s.t, took, limit)
					if request == "stuck" && s.stuckFor > limit {
						require.ErrorContains(s.t, err, "grains that have not stopped: 1")
						require.NoError(s.t, s.ask(0, identities[0], "read"), "it starts again after the member's removal")
						return
					}
					require.NoError(s.t, err)
					require.Zero(s.t, s.Node(leaver).Snapshot().Grains[0].Running)
					require.NoError(s.t, s.ask(0, identities[0], "read"))
					end()
					s.requireGoodbye()
				})
			})
		}
	}
}

func TestARollingRestartNeedsOnlyTheReadinessOfTheNewMember(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	withService(t, func(s *service) {
		end := s.load(append(s.grainsOf(1, 2), s.grainsOf(2, 2)...))
		for _, member := range []int{1, 2, 1} {
			_, err := s.shutdown(member, 30*time.Second)
			require.NoError(s.t, err)
			s.Restart(member)
			for notReady(s.Node(member)) != "" {
				time.Sleep(time.Millisecond)
			}
		}
		end()
		_, err := s.shutdown(client, time.Second)
		require.NoError(s.t, err)
		for _, logs := range s.logs {
			// A node that dials a member just as that ends is reset, and warns because the next process stays in Setup for a second.
			resets := logs.FilterMessage("cannot connect to peer").Filter(func(e observer.LoggedEntry) bool {
				return strings.Contains(fmt.Sprint(e.ContextMap()["error"]), "connection reset by peer")
			})
			require.ElementsMatch(s.t, resets.All(), logs.All())
		}
	})
}

func TestAGrainCanStopItsMember(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	for _, request := range []string{"shutdown", "shutdown in a continuation", "shutdown in an Await"} {
		t.Run(request, func(t *testing.T) {
			withService(t, func(s *service) {
				identities := s.grainsOf(leaver, 3)
				end := s.load(identities[1:])
				require.NoError(s.t, s.ask(0, identities[0], request))
				require.NoError(s.t, <-s.stopped)
				<-s.Node(leaver).Done()
				require.NoError(s.t, s.ask(0, identities[0], "read"))
				end()
				s.requireGoodbye()
			})
		})
	}
}

func TestBothShutdownsWorkInAnyOrder(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	for _, delay := range []time.Duration{-5 * time.Second, -time.Millisecond, 0, 10 * time.Millisecond, 5 * time.Second} {
		t.Run(fmt.Sprint(delay), func(t *testing.T) {
			withService(t, func(s *service) {
				s.grainsOf(leaver, 1)
				var own sync.WaitGroup
				own.Go(func() {
					time.Sleep(delay)
					s.clusters[leaver].Shutdown(true)
				})
				time.Sleep(-delay)
				_, err := s.shutdown(leaver, 30*time.Second)
				require.NoError(s.t, err)
				own.Wait()
				s.requireGoodbye()
			})
		})
	}
}

func TestAMemberThatIsAssembledByHandWarnsOfAMissingLeave(t *testing.T) {
	onSite(t, func(i int, s *settings) { s.client = i == 2 }, func(s *site) {
		const warning = "stops without leaving"
		require.NoError(s.t, s.Node(2).Shutdown(s.t.Context()))
		require.NoError(s.t, s.Node(1).Shutdown(s.t.Context()))
		require.NoError(s.t, s.stop(0))
		s.loggedOnce(1, warning)
		require.Zero(s.t, s.logs[0].FilterMessageSnippet(warning).Len()+s.logs[2].FilterMessageSnippet(warning).Len())
	})
}

func TestAMistakeInJoinIsAnError(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		nodes := actorstest.New(t, 3)
		join := func(node *actors.Node, name string, cfg membership.Config, options ...cluster.ConfigOption) error {
			_, err := membership.Join(node, name, cfg, options...)
			return err
		}
		n := nodes.Node(0).Node
		for _, err := range []error{
			join(nil, "shop", joinConfig),
			join(n, "", joinConfig),
			join(n, "shop", membership.Config{}),
			join(n, "shop", joinConfig, nil),
			join(n, "shop", joinConfig, cluster.WithKinds(nil)),
			join(n, "shop", joinConfig, cluster.WithKinds(&cluster.Kind{Kind: "cart"})),
			join(n, "shop", joinConfig, cluster.WithRequestTimeout(0)),
			join(n, "shop", joinConfig, func(c *cluster.Config) { c.IdentityLookup = nil }),
		} {
			require.ErrorIs(t, err, membership.ErrConfig)
		}
		require.NoError(t, join(n, "shop", joinConfig), "the mistakes have left nothing behind")
		require.ErrorIs(t, join(n, "shop", joinConfig), membership.ErrConfig)

		require.NoError(t, nodes.Node(1).Shutdown(t.Context()))
		require.ErrorIs(t, join(nodes.Node(1).Node, "shop", joinConfig), rma.ErrShutdown)

		idle := actor.PropsFromFunc(func(actor.Context) {})
		_, err := nodes.Node(2).System.Root.SpawnNamed(idle, "partition-activator")
		require.NoError(t, err)
		err = join(nodes.Node(2).Node, "shop", joinConfig, cluster.WithKinds(cluster.NewKind("cart", idle)))
		require.True(t, errors.Is(err, actor.ErrNameExists) && strings.Contains(err.Error(), "partition-activator"), err)
		require.NoError(t, nodes.Node(2).Shutdown(t.Context()))
	})
}

func TestEachCallToAGrainCountsOnceByItsOutcome(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	withService(t, func(s *service) {
		identity, n, c := s.grainsOf(leaver, 1)[0], s.Node(client), s.clusters[client]
		for _, request := range []string{"read", "fail", "fail", "fail", "ignore"} {
			_ = s.ask(client, identity, request) // only the count matters
		}
		for _, request := range []string{"read", "fail as generated code does", "ignore"} {
			_, _ = c.Request(identity, "cart", []byte(request))
		}
		_, err := s.shutdown(leaver, 30*time.Second)
		require.NoError(s.t, err)
		require.NoError(s.t, s.ask(client, identity, "read"))
		require.Equal(s.t, []snapshot.Outcomes{{Kind: "cart", Answered: 3, Errors: 4, Unknown: 2}}, n.Snapshot().Outcomes)

		_, err = n.Ask(s.t.Context(), s.Node(0).PID("missing"), []byte{})
		require.Error(s.t, err)
		for i := range 100 {
			_, err = grain.Ask[[]byte](s.t.Context(), n.Node, c, identity, fmt.Sprint("kind", i), []byte{})
			require.Error(s.t, err)
		}
		counts := n.Snapshot().Outcomes
		require.Len(s.t, counts, 66)
		require.Equal(s.t, []snapshot.Outcomes{{NotRun: 1}, {Kind: "(other)", NotRun: 37}}, counts[:2])
	})
}

func TestAStuckGrainCostsOnlyItsOwnCalls(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	for _, limit := range []time.Duration{5 * time.Second, 10 * time.Second, 25 * time.Second} {
		t.Run(fmt.Sprint(limit), func(t *testing.T) {
			withService(t, func(s *service) {
				s.stuckFor = limit + 3*time.Second
				identities := s.grainsOf(leaver, 4)
				end := s.load(identities[2:])
				require.NoError(s.t, s.ask(0, identities[0], "stuck"))
				_, err := s.shutdown(leaver, limit)
				require.ErrorContains(s.t, err, "grains that have not stopped: 1")
				began := time.Now()
				require.NoError(s.t, s.ask(0, identities[1], "read"))
				require.Less(s.t, time.Since(began), 100*time.Millisecond, "a grain that has had no call meanwhile")
				require.NoError(s.t, s.ask(client, identities[0], "read"))
				end()
				s.requireGoodbye()
			})
		})
	}
}

// The move has 5 s. The calls that arrive in its last seconds would be cut off if it took itself to have 9 s, and served them.
func TestHeldCallsFollowTheBudgetOfALeave(t *testing.T) {
	withService(t, func(s *service) {
		identity := s.grainsOf(leaver, 1)[0]
		require.NoError(s.t, s.ask(0, identity, "busy"))
		var calls sync.WaitGroup
		calls.Go(func() {
			for range 60 {
				time.Sleep(100 * time.Millisecond)
				calls.Go(func() {
					_, err := s.clusters[client].Request(identity, "cart", []byte("slow"))
					assert.NoError(s.t, err)
				})
			}
		})
		time.Sleep(time.Second)
		_, err := s.shutdown(leaver, 10*time.Second)
		require.NoError(s.t, err)
		calls.Wait()
	})
}

type finder struct{ addresses []string }

func (f *finder) Find(context.Context) ([]string, error) { return f.addresses, nil }

func TestJoinSucceedsAfterEachKindOfFailure(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // as in onSite
	bubble.Test(t, func(t *testing.T) {
		nodes := actorstest.New(t, 3)
		kinds := cluster.WithKinds(cluster.NewKind("cart", actor.PropsFromFunc(func(c actor.Context) {
			if request, ok := c.Message().([]byte); ok {
				c.Respond(request)
			}
		})))
		var last *cluster.Cluster
		for i, role := range []cluster.ConfigOption{kinds, kinds, func(*cluster.Config) {}} {
			n := nodes.Node(i)
			fails := func(node *actors.Node, name string, cfg membership.Config, options ...cluster.ConfigOption) error {
				_, err := membership.Join(node, name, cfg, append(options, role)...)
				require.Error(t, err)
				return err
			}
			for _, err := range []error{
				fails(new(actors.Node), "shop", joinConfig),
				fails(n.Node, "sh\xffp", joinConfig),
				fails(n.Node, strings.Repeat("shop", 1<<20), joinConfig),
				fails(n.Node, "shop", membership.Config{Seeds: (*finder)(nil), Quorum: 2}),
				fails(n.Node, "shop", joinConfig, func(c *cluster.Config) { c.PubSubConfig = nil }),
			} {
				require.ErrorIs(t, err, membership.ErrConfig)
			}
			require.ErrorContains(t, fails(n.Node, "shop", joinConfig,
				cluster.WithClusterContextProducer(func(*cluster.Cluster) cluster.Context { panic("a bug") })), "a bug")
			squatter, err := n.System.Root.SpawnNamed(actor.PropsFromFunc(func(actor.Context) {}), cluster.PubSubDeliveryName)
			require.NoError(t, err)
			require.ErrorIs(t, fails(n.Node, "shop", joinConfig), actor.ErrNameExists)
			require.NoError(t, n.System.Root.StopFuture(squatter).Wait())
			listener, err := n.Listen("railyard-members") // the provider is the last to start
			require.NoError(t, err)
			require.ErrorContains(t, fails(n.Node, "shop", joinConfig), "railyard-members")
			require.NoError(t, listener.Close())
			last, err = membership.Join(n.Node, "shop", joinConfig, role)
			require.NoError(t, err)
		}
		time.Sleep(time.Second)
		for id := range grains {
			_, err := last.Request(fmt.Sprint(id*7919, "-cart"), "cart", []byte("read"))
			require.NoError(t, err)
		}
		require.Len(t, nodes.Node(0).Snapshot().Grains, 2)
		for i := range 3 {
			require.NoError(t, nodes.Stop(2-i))
		}
	})
}
