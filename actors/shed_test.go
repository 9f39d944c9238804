package actors_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/router"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/internal/support/bubble"
	"railyard/rma"
)

const shedLimit = 50 * time.Millisecond

// hotActor records the requests that it runs. It takes a second for "slow", and answers the others at once.
type hotActor struct {
	mu  sync.Mutex
	ran []string
}

func (h *hotActor) receive(c actor.Context) {
	request, ok := c.Message().([]byte)
	if !ok {
		return
	}
	h.mu.Lock()
	h.ran = append(h.ran, string(request))
	h.mu.Unlock()
	switch string(request) {
	case "slow":
		time.Sleep(time.Second)
	case "panic":
		panic("as requested")
	case "await":
		actors.Await(c, func(context.Context) ([]byte, error) {
			time.Sleep(shedLimit)
			return request, nil
		}, func(reply []byte, _ error) { c.Respond(reply) })
	default:
		if c.Sender() != nil {
			c.Respond(request)
		}
	}
}

func (h *hotActor) props(opts ...actor.PropsOption) *actor.Props {
	return actor.PropsFromFunc(h.receive, append([]actor.PropsOption{actors.ShedAfter(shedLimit)}, opts...)...)
}

// runs returns what the actor has run once it is idle.
func (h *hotActor) runs() []string {
	time.Sleep(3 * time.Second)
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.ran
}

// shedding is an actor at node 0, and the node of its caller.
type shedding struct {
	*actorstest.Cluster
	hotActor
	t      *testing.T
	caller *actorstest.Node
	pid    *actor.PID
}

func withShedding(t *testing.T, test func(*testing.T, *shedding)) {
	for from, where := range []string{"local", "remote"} {
		t.Run(where, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				s := &shedding{t: t}
				s.Cluster = actorstest.New(t, 3, actorstest.Configure(func(_ int, c *actors.Config) {
					c.Kinds = map[string]*actor.Props{"hot": s.props()}
					c.Errors = map[string]error{"overloaded": actors.ErrOverloaded, "canceled": rma.ErrCanceled}
				}))
				s.caller = s.Node(from)
				s.pid = s.spawn(0, s.props())
				test(t, s)
			})
		})
	}
}

func (s *shedding) spawn(node int, props *actor.Props) *actor.PID {
	return s.Node(node).PID(s.Node(node).System.Root.Spawn(props).Id)
}

// occupy keeps the actor busy for a second.
func (s *shedding) occupy() {
	require.NoError(s.t, s.caller.Send(s.t.Context(), s.pid, []byte("slow")))
	time.Sleep(time.Millisecond)
}

func (s *shedding) ask(to *actor.PID, request string) error {
	return errorOf(s.caller.Ask(context.Background(), to, []byte(request)))
}

func requireRefused(t *testing.T, err error) {
	t.Helper()
	require.ErrorIs(t, err, actors.ErrOverloaded)
	require.NotErrorIs(t, err, rma.ErrOutcomeUnknown)
	require.NotErrorIs(t, err, actor.ErrDeadLetter, "it invites a retry")
	require.NotErrorAs(t, err, new(*actors.ReplyError))
}

func TestEachKindOfActorShedsCalls(t *testing.T) {
	with := func(opts ...actor.PropsOption) func(*shedding) *actor.PID {
		return func(s *shedding) *actor.PID { return s.spawn(0, s.props(opts...)) }
	}
	for name, spawn := range map[string]func(*shedding) *actor.PID{
		"default":    with(),
		"batching":   with(actor.WithMailbox(actors.Mailbox())),
		"bounded":    with(actor.WithMailbox(actor.Bounded(2))),
		"middleware": with(actor.WithReceiverMiddleware(func(next actor.ReceiverFunc) actor.ReceiverFunc { return next })),
		"cloned":     func(s *shedding) *actor.PID { return s.spawn(0, s.props().Clone()) },
		"worker": func(s *shedding) *actor.PID {
			return s.spawn(0, router.NewRoundRobinPool(1, actor.WithFunc(s.receive), actors.ShedAfter(shedLimit)))
		},
		"spawned": func(s *shedding) *actor.PID {
			pid, err := s.Node(2).Spawn(s.t.Context(), s.Node(0).Address(), "hot")
			require.NoError(s.t, err)
			return pid
		},
		"restarted": func(s *shedding) *actor.PID {
			require.ErrorIs(s.t, s.ask(s.pid, "panic"), rma.ErrOutcomeUnknown)
			s.runs()
			s.ran = nil
			return s.pid
		},
	} {
		t.Run(name, func(t *testing.T) {
			withShedding(t, func(t *testing.T, s *shedding) {
				s.pid = spawn(s)
				s.occupy()
				err := s.ask(s.pid, "late")
				requireRefused(t, err)
				require.ErrorContains(t, err, s.pid.Id+": the actor is overloaded; the request has not run")
				s.occupy()
				requireRefused(t, errorOf(s.caller.Ask(within(t, time.Minute), s.pid, []byte("late, with a deadline"))))
				s.occupy()
				time.Sleep(time.Second - shedLimit)
				require.NoError(t, s.ask(s.pid, "just in time"))
				require.Equal(t, []string{"slow", "slow", "slow", "just in time"}, s.runs())
				require.EqualValues(t, 2, s.Node(0).Snapshot().Actors.Shed)
			})
		})
	}
}

func TestALimitThatIsNotPositiveTurnsSheddingOff(t *testing.T) {
	withShedding(t, func(t *testing.T, s *shedding) {
		for _, d := range []time.Duration{0, -1} {
			s.pid = s.spawn(0, s.props(actors.ShedAfter(d)))
			s.occupy()
			require.NoError(t, s.ask(s.pid, "late"))
		}
	})
}

// batchOf is an actor.MessageBatch.
type batchOf []any

func (b batchOf) GetMessages() []any { return b }

func TestOnlyCallsAreShed(t *testing.T) {
	withShedding(t, func(t *testing.T, s *shedding) {
		region, err := s.Node(0).Register(make([]byte, 1), rma.RemoteWrite)
		require.NoError(t, err)
		awaited := make(chan error)
		go func() { awaited <- s.ask(s.pid, "await") }()
		time.Sleep(time.Millisecond)
		s.occupy()
		root := s.caller.System.Root
		self := root.Spawn(actor.PropsFromFunc(func(actor.Context) {}))
		root.Send(s.pid, []byte("send"))
		require.NoError(t, s.caller.AskAsync(t.Context(), s.pid, []byte("call"), self, nil))
		root.RequestWithCustomSender(s.pid, []byte("request"), self)
		require.NoError(t, s.caller.Put(t.Context(), s.Node(0).Ref(region), 0, []byte{1}, rma.Notify(s.pid, []byte("notification"))))
		require.NoError(t, <-awaited)
		require.Equal(t, []string{"await", "slow", "send", "request", "notification"}, s.runs())

		s.occupy()
		require.NoError(t, s.Node(0).AskAsync(within(t, time.Minute), s.pid, batchOf{[]byte("batched")}, s.pid, nil))
		require.NoError(t, s.caller.AskAsync(within(t, time.Minute), s.pid, &actor.PoisonPill{}, self, nil))
		s.runs()
		require.ErrorIs(t, s.ask(s.pid, "after the pill"), actor.ErrDeadLetter)
		require.EqualValues(t, 1, s.Node(0).Snapshot().Actors.Shed)
	})
}

func TestOnlyAFutureFromAnotherNodeIsShed(t *testing.T) {
	withShedding(t, func(t *testing.T, s *shedding) {
		s.occupy()
		err := s.caller.System.Root.RequestFuture(s.pid, []byte("late"), time.Minute).Wait()
		if s.caller == s.Node(0) {
			require.NoError(t, err)
			return
		}
		requireRefused(t, err)
		require.Equal(t, []string{"slow"}, s.runs())
	})
}

func TestAnAbandonedCallIsShed(t *testing.T) {
	withShedding(t, func(t *testing.T, s *shedding) {
		s.occupy()
		require.ErrorIs(t, errorOf(s.caller.Ask(within(t, time.Millisecond), s.pid, []byte("expired"))), context.DeadlineExceeded)
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(time.Millisecond, cancel)
		require.ErrorIs(t, errorOf(s.caller.Ask(ctx, s.pid, []byte("canceled"))), context.Canceled)
		require.Equal(t, []string{"slow"}, s.runs())
	})
}

// front returns an actor that passes the requests that it gets to handle.
func front(handle func(actor.Context)) *actor.Props {
	return actor.PropsFromFunc(func(c actor.Context) {
		if _, ok := c.Message().([]byte); ok {
			handle(c)
		}
	})
}

func TestAHandlerThatPassesOnARefusalHasRun(t *testing.T) {
	withShedding(t, func(t *testing.T, s *shedding) {
		s.occupy()
		err := s.ask(s.spawn(0, front(func(c actor.Context) {
			_, err := s.Node(0).Ask(t.Context(), s.pid, c.Message())
			c.Respond(errors.Join(fmt.Errorf("pricing: %w", err), rma.ErrCanceled))
		})), "late")
		require.ErrorAs(t, err, new(*actors.ReplyError))
		require.NotErrorIs(t, err, actors.ErrOverloaded)
		require.ErrorIs(t, err, rma.ErrCanceled)
		require.ErrorContains(t, err, "overloaded")
	})
}

func TestAForwardedCallWaitsAnewAndHasAnUnknownOutcome(t *testing.T) {
	withShedding(t, func(t *testing.T, s *shedding) {
		for node := range 3 {
			gateway := s.spawn(node, front(func(c actor.Context) {
				time.Sleep(2 * shedLimit)
				c.Forward(s.pid)
			}))
			require.NoError(t, s.ask(gateway, "to an idle actor"))
			s.occupy()
			errs := []error{s.ask(gateway, "late")}
			if s.caller == s.Node(1) && node != 1 { // a node does not follow its own futures through its own actors
				s.occupy()
				errs = append(errs, s.caller.System.Root.RequestFuture(gateway, []byte("late"), time.Minute).Wait())
			}
			for _, err := range errs {
				require.ErrorIs(t, err, rma.ErrOutcomeUnknown)
				require.NotErrorIs(t, err, actors.ErrOverloaded)
				require.ErrorContains(t, err, "refused by an overloaded actor")
			}
		}
		require.NotContains(t, s.runs(), "late")
	})
}

func TestAForwardersOwnAnswerDoesNotWaitForTheBusyActor(t *testing.T) {
	withShedding(t, func(t *testing.T, s *shedding) {
		var want []string
		for node := range 3 {
			gateway := s.spawn(node, front(func(c actor.Context) {
				sender, root := c.Sender(), c.ActorSystem().Root
				c.Forward(s.pid)
				time.AfterFunc(2*shedLimit, func() { root.Send(sender, []byte("fallback")) })
			}))
			s.occupy()
			began := time.Now()
			require.NoError(t, s.ask(gateway, "entry"))
			require.Less(t, time.Since(began), 3*shedLimit)
			want = append(want, "slow", "entry")
			require.Equal(t, want, s.runs())
		}
	})
}

// Such messages have a call's PID as their sender, but no caller would learn of their loss.
func TestWhatFollowsAnAnswerIsNotShed(t *testing.T) {
	withShedding(t, func(t *testing.T, s *shedding) {
		region, err := s.Node(0).Register(make([]byte, 1), rma.RemoteWrite)
		require.NoError(t, err)
		s.occupy()
		require.NoError(t, s.ask(s.spawn(0, front(func(c actor.Context) {
			c.Respond(c.Message())
			c.Forward(s.pid)
		})), "copy"))
		synctest.Wait() // for the forward
		for _, node := range []int{0, 2} {
			require.NoError(t, s.ask(s.spawn(node, front(func(c actor.Context) {
				notification := &actor.MessageEnvelope{Message: c.Message(), Sender: c.Sender()}
				if err := s.Node(node).Put(t.Context(), s.Node(0).Ref(region), 0, []byte{1}, rma.Notify(s.pid, notification)); err != nil {
					c.Respond(err)
				}
			})), "notification"))
			s.occupy()
		}
		require.Equal(t, []string{"slow", "copy", "notification", "slow", "notification", "slow"}, s.runs())
	})
}

func TestTheWaitForAStartIsNoOverload(t *testing.T) {
	withShedding(t, func(t *testing.T, s *shedding) {
		s.pid = s.spawn(0, actor.PropsFromFunc(func(c actor.Context) {
			if _, started := c.Message().(*actor.Started); started {
				time.Sleep(4 * shedLimit)
			}
			s.receive(c)
		}, actors.ShedAfter(shedLimit)))
		require.NoError(t, s.ask(s.pid, "first"))
		require.NoError(t, s.caller.Send(t.Context(), s.pid, []byte("panic")))
		require.NoError(t, s.ask(s.pid, "after a restart"))
		require.NoError(t, s.caller.Send(t.Context(), s.pid, []byte("panic")))
		s.occupy()
		requireRefused(t, s.ask(s.pid, "late"))
	})
}

func TestAPassedRequestHasOnlyItsOwnHeaders(t *testing.T) {
	withShedding(t, func(t *testing.T, s *shedding) {
		worker := s.spawn(2, front(func(c actor.Context) {
			c.Respond(fmt.Append(nil, c.MessageHeader().Length() == 0))
		}))
		gateway := s.caller.System.Root.Spawn(front(func(c actor.Context) { c.Forward(worker) }))
		none, err := s.caller.System.Root.RequestFuture(gateway, []byte("no headers?"), time.Minute).Result()
		require.NoError(t, err)
		require.Equal(t, []byte("true"), none)
	})
}
