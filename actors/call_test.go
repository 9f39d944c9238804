package actors_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/rma"
)

// asker makes a call from node 0.
type asker func(ctx context.Context, to *actor.PID, message any) (any, error)

func asyncAsker(n *actorstest.Node) asker {
	return func(ctx context.Context, to *actor.PID, message any) (any, error) {
		self, answers := received[*actors.Answer](n)
		if err := n.AskAsync(ctx, to, message, self, "tag"); err != nil {
			return nil, err
		}
		if a := <-answers; a.Tag == "tag" {
			return a.Reply, a.Err
		}
		return nil, errors.New("the answer has another tag")
	}
}

// onEachCall runs a test with both forms of a call, for a local and a remote actor.
func onEachCall(t *testing.T, change func(*actors.Config), test func(t *testing.T, ask asker, at *actorstest.Node)) {
	for target, where := range []string{"local", "remote"} {
		for _, form := range []string{"Ask", "AskAsync"} {
			t.Run(where+"/"+form, func(t *testing.T) {
				onCluster(t, 2, change, func(t *testing.T, c *actorstest.Cluster) {
					ask := c.Node(0).Ask
					if form == "AskAsync" {
						ask = asyncAsker(c.Node(0))
					}
					test(t, ask, c.Node(target))
				})
			})
		}
	}
}

func requireNotRun(t *testing.T, err, cause error) {
	t.Helper()
	require.ErrorIs(t, err, cause)
	require.NotErrorIs(t, err, rma.ErrOutcomeUnknown)
	require.NotErrorAs(t, err, new(*actors.ReplyError))
}

func TestEachCallGetsItsOwnReplyAlthoughTheActorAnswersTwice(t *testing.T) {
	onEachCall(t, nil, func(t *testing.T, ask asker, at *actorstest.Node) {
		twice := serving(at, func(ctx actor.Context, b []byte) { ctx.Respond(b); ctx.Respond([]byte("again")) })
		var callers sync.WaitGroup
		for caller := range 8 {
			callers.Go(func() {
				for i := range 10 {
					request := fmt.Append(nil, caller, i)
					reply, err := ask(t.Context(), twice, request)
					assert.NoError(t, err)
					assert.Equal(t, request, reply)
				}
			})
		}
		callers.Wait()
	})
}

func TestCallEndsWithItsContext(t *testing.T) {
	onEachCall(t, nil, func(t *testing.T, ask asker, at *actorstest.Node) {
		var runs atomic.Int64
		slow := serving(at, func(ctx actor.Context, b []byte) { runs.Add(1); time.Sleep(2 * time.Second); ctx.Respond(b) })
		requireNotRun(t, errorOf(ask(within(t, 0), slow, []byte{0})), context.DeadlineExceeded)
		began := time.Now()
		_, err := ask(within(t, time.Second), slow, []byte{1})
		require.ErrorIs(t, err, rma.ErrOutcomeUnknown)
		require.ErrorIs(t, err, context.DeadlineExceeded)
		require.Equal(t, time.Second, time.Since(began))
		reply, err := ask(t.Context(), slow, []byte{2})
		require.NoError(t, err)
		require.Equal(t, []byte{2}, reply, "the late reply")
		require.EqualValues(t, 2, runs.Load())
	})
}

func TestInvalidCallsFailAtOnce(t *testing.T) {
	onEachCall(t, nil, func(t *testing.T, ask asker, at *actorstest.Node) {
		requireNotRun(t, errorOf(ask(t.Context(), nil, marked)), actors.ErrNoTarget)
		requireNotRun(t, errorOf(ask(t.Context(), at.PID("x"), nil)), actors.ErrNilMessage)
		requireNotRun(t, errorOf(ask(t.Context(), at.PID("nobody"), marked)), actor.ErrDeadLetter)
		if at.Index == 0 {
			require.ErrorIs(t, at.AskAsync(t.Context(), at.PID("x"), marked, actor.NewPID("elsewhere:1", "x"), nil), actors.ErrNoTarget)
			return
		}
		requireNotRun(t, errorOf(ask(t.Context(), at.PID("x"), 1)), actors.ErrNotProtobuf)
		requireNotRun(t, errorOf(ask(t.Context(), at.PID("x"), make([]byte, 1<<20))), rma.ErrTooLarge)
		_, err := ask(t.Context(), at.PID("railyard-$1"), marked)
		requireNotRun(t, err, actors.ErrReserved)
		require.ErrorIs(t, err, actor.ErrDeadLetter)
		require.ErrorAs(t, err, new(*actors.RefusedError))
	})
}

type quotaError struct{ Left int }

func (*quotaError) Error() string { return "over quota" }

func TestActorAnswersWithAnError(t *testing.T) {
	unregistered := errors.New("unregistered")
	answers := []error{
		fmt.Errorf("key 7: %w", errors.Join(errNoSuchKey, unregistered)), &quotaError{3},
		rma.Unknown(context.DeadlineExceeded), errors.New(strings.Repeat("é", 4<<10)),
	}
	onEachCall(t, func(c *actors.Config) {
		c.Errors, c.JSONTypes = map[string]error{"key": errNoSuchKey}, map[string]any{"quota": &quotaError{}}
	}, func(t *testing.T, ask asker, at *actorstest.Node) {
		failing := serving(at, func(ctx actor.Context, b []byte) { ctx.Respond(answers[b[0]]) },
			actor.WithSenderMiddleware(actors.SerializeWith(actors.SerializerJSON)))
		answer := func(i byte) *actors.ReplyError {
			reply, err := ask(t.Context(), failing, []byte{i})
			var answered *actors.ReplyError
			require.ErrorAs(t, err, &answered)
			require.Nil(t, reply)
			return answered
		}
		err := answer(0)
		require.EqualError(t, err, answers[0].Error())
		require.ErrorIs(t, err, errNoSuchKey)
		require.NotErrorIs(t, err, rma.ErrOutcomeUnknown)
		require.Equal(t, at.Index == 0, errors.Is(err, unregistered))
		require.Equal(t, answers[1], answer(1).Err)
		require.ErrorIs(t, answer(2), rma.ErrOutcomeUnknown)
		require.ErrorIs(t, answer(2), context.DeadlineExceeded)
		require.Len(t, answer(3).Error(), []int{8 << 10, 4 << 10}[at.Index])
	})
}

func TestNilErrorIsASuccess(t *testing.T) {
	onEachCall(t, nil, func(t *testing.T, ask asker, at *actorstest.Node) {
		reply, err := ask(t.Context(), serving(at, func(ctx actor.Context, _ []byte) { ctx.Respond(error(nil)) }), marked)
		require.NoError(t, err)
		require.Nil(t, reply)
	})
}

// wrappingError keeps its cause where JSON does not see it.
type wrappingError struct {
	Key   string
	cause error
}

func (e *wrappingError) Error() string { return "key " + e.Key }
func (e *wrappingError) Unwrap() error { return e.cause }

func TestJSONErrorKeepsItsOutcomeWhetherOrNotTheCallerKnowsItsType(t *testing.T) {
	started := 0
	onCluster(t, 3, func(c *actors.Config) {
		if started++; started > 1 {
			c.JSONTypes = map[string]any{"wrapping": &wrappingError{}}
		}
	}, func(t *testing.T, c *actorstest.Cluster) {
		failing := serving(c.Node(2), func(ctx actor.Context, _ []byte) { ctx.Respond(&wrappingError{"7", rma.ErrOutcomeUnknown}) })
		for caller, knows := range []bool{false, true} {
			_, err := c.Node(caller).Ask(t.Context(), copyOf(failing), marked)
			require.ErrorContains(t, err, "key 7")
			require.ErrorIs(t, err, rma.ErrOutcomeUnknown)
			var typed *wrappingError
			require.Equal(t, knows, errors.As(err, &typed))
		}
	})
}

func TestCallFailsAtOnceWhenItsReplyIsUnusable(t *testing.T) {
	onCluster(t, 2, func(c *actors.Config) {
		if strings.HasPrefix(c.Rails[0].Address, "node1") {
			c.Serializers = []actors.Serializer{unknownToB{}}
		}
	}, func(t *testing.T, c *actorstest.Cluster) {
		for _, reply := range []any{1, make([]byte, 1<<20), unknownToB{}, []byte("not a string")} {
			to := serving(c.Node(1), func(ctx actor.Context, _ []byte) { ctx.Respond(reply) })
			_, err := actors.Ask[string](within(t, time.Second), c.Node(0).Node, to, marked)
			require.ErrorIs(t, err, actors.ErrBadReply, "%T", reply)
			require.ErrorIs(t, err, rma.ErrOutcomeUnknown)
		}
	})
}

func TestActorSeesTheDeadlineAndHeadersOfItsCaller(t *testing.T) {
	onEachCall(t, nil, func(t *testing.T, ask asker, at *actorstest.Node) {
		deadlines := make(chan time.Time, 1)
		to := serving(at, func(c actor.Context, _ []byte) {
			ctx, cancel := actors.Context(c)
			defer cancel()
			deadline, _ := ctx.Deadline()
			deadlines <- deadline
			c.Respond([]byte(c.MessageHeader().Get("user")))
		})
		request := &actor.MessageEnvelope{Header: map[string]string{"user": "ann"}, Message: marked[:1]}
		for _, limit := range []time.Duration{time.Minute, 1<<63 - 1} {
			want := time.Now().Add(min(limit, 100*365*24*time.Hour))
			reply, err := ask(within(t, limit), to, request)
			require.NoError(t, err)
			require.Equal(t, []byte("ann"), reply)
			require.WithinRange(t, <-deadlines, want, want.Add(2*linkDelay))
			require.Len(t, request.Header, 1)
		}
		require.NoError(t, errorOf(ask(t.Context(), to, request)))
		require.Zero(t, <-deadlines)
	})
}

func TestForwardedCallKeepsItsDeadline(t *testing.T) {
	for _, path := range [][2]int{{0, 1}, {1, 0}, {1, 2}} {
		onCluster(t, 3, nil, func(t *testing.T, c *actorstest.Cluster) {
			want := time.Now().Add(time.Minute)
			worker := serving(c.Node(path[1]), func(ctx actor.Context, b []byte) {
				deadline, _ := actors.Deadline(ctx)
				assert.WithinRange(t, deadline, want, want.Add(time.Second))
				ctx.Respond(errNoSuchKey)
			})
			gateway := serving(c.Node(path[0]), func(ctx actor.Context, _ []byte) { time.Sleep(10 * time.Second); ctx.Forward(worker) })
			require.ErrorAs(t, errorOf(c.Node(0).Ask(within(t, time.Minute), gateway, marked)), new(*actors.ReplyError))
		})
	}
}

func TestReplyToACopyOfTheSenderArrives(t *testing.T) {
	onEachCall(t, nil, func(t *testing.T, ask asker, at *actorstest.Node) {
		to := serving(at, func(ctx actor.Context, b []byte) { ctx.Send(actor.NewPID(ctx.Sender().Address, ctx.Sender().Id), b) })
		require.NoError(t, errorOf(ask(within(t, time.Second), to, marked)))
	})
}

func TestCallIsUnknownWhenItsSessionEnds(t *testing.T) {
	for name, how := range sessionEnds {
		t.Run(name, func(t *testing.T) {
			onCluster(t, 2, nil, func(t *testing.T, c *actorstest.Cluster) {
				a, mute := c.Node(0), serving(c.Node(1), func(actor.Context, []byte) {})
				gateway := serving(a, func(ctx actor.Context, _ []byte) { ctx.Forward(mute) })
				self, answers := received[*actors.Answer](a)
				require.NoError(t, a.AskAsync(t.Context(), mute, marked, self, nil))
				require.NoError(t, a.AskAsync(t.Context(), gateway, marked, self, nil))
				result := make(chan error)
				go func() { result <- errorOf(a.Ask(t.Context(), mute, marked)) }()
				time.Sleep(time.Second)
				how.end(c)
				for _, err := range []error{<-result, (<-answers).Err, (<-answers).Err} {
					require.ErrorIs(t, err, rma.ErrOutcomeUnknown)
					require.ErrorIs(t, err, how.cause)
				}
			})
		})
	}
}

func TestCallThatNeverLeftNeverRuns(t *testing.T) {
	onNodes(t, 2, nil, func(t *testing.T, c *actorstest.Cluster) {
		gate, calls := make(chan struct{}), new(atomic.Int64)
		a, slow := c.Node(0), serving(c.Node(1), func(ctx actor.Context, _ []byte) {
			if <-gate; ctx.Sender() != nil {
				calls.Add(1)
			}
		})
		c.Partition(1)
		requireNotRun(t, errorOf(a.Ask(within(t, time.Second), slow, marked)), rma.ErrNoRoute)
		c.Heal()
		require.NoError(t, errorOf(a.Connect(t.Context(), slow.Address)))
		fill(t, a, slow)
		requireNotRun(t, errorOf(a.Ask(within(t, time.Second), slow, marked)), rma.ErrWindowFull)
		began := time.Now()
		requireNotRun(t, errorOf(asyncAsker(a)(t.Context(), slow, marked)), rma.ErrWindowFull)
		require.Zero(t, time.Since(began))
		close(gate)
		time.Sleep(time.Minute)
		require.Zero(t, calls.Load())
		require.NoError(t, a.Shutdown(t.Context()))
		requireNotRun(t, errorOf(a.Ask(t.Context(), slow, marked)), rma.ErrShutdown)
	})
}

func TestAskAsyncDoesNotWaitForAFullLocalMailbox(t *testing.T) {
	onNodes(t, 1, nil, func(t *testing.T, c *actorstest.Cluster) {
		a := c.Node(0)
		to := serving(a, stuck(t), actor.WithMailbox(actor.Bounded(2)))
		fill(t, a, to)
		requireNotRun(t, errorOf(asyncAsker(a)(t.Context(), to, marked)), rma.ErrWindowFull)
	})
}

func TestCallHasNoRegistryEntry(t *testing.T) {
	onNodes(t, 2, nil, func(t *testing.T, c *actorstest.Cluster) {
		for i := range 2 {
			to := serving(c.Node(i), func(ctx actor.Context, b []byte) {
				_, registered := c.Node(0).System.ProcessRegistry.GetLocal(ctx.Sender().Id)
				assert.False(t, registered)
				ctx.Respond(b)
			})
			require.NoError(t, errorOf(c.Node(0).Ask(t.Context(), to, marked)))
		}
	})
}
