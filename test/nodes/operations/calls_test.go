package operations

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/internal/support/testenv"
	"railyard/rma"
	"railyard/snapshot"
	"railyard/wire"
)

// callers are the ways to make a request and wait for its end.
var callers = map[string]func(n *actorstest.Node, to *actor.PID, request []byte, timeout time.Duration) error{
	"call": func(n *actorstest.Node, to *actor.PID, request []byte, timeout time.Duration) error {
		ctx, cancel := context.WithTimeout(context.Background(), timeout)
		defer cancel()
		_, err := n.Ask(ctx, to, request)
		return err
	},
	"future": func(n *actorstest.Node, to *actor.PID, request []byte, timeout time.Duration) error {
		return n.System.Root.RequestFuture(to, request, timeout).Wait()
	},
}

// slowCall is a way to make a call to the actor "service" of node 1 take three to five seconds.
type slowCall struct {
	name, cause string
	size        int
	prepare     func(*pair)
	opts        []actorstest.Option
}

var slowCalls = []slowCall{
	{name: "a slow handler", cause: "target", prepare: func(p *pair) { serve(p.t, p.Node(1), "service", 4*time.Second) }},
	{name: "a long mailbox", cause: "target", prepare: func(p *pair) {
		serve(p.t, p.Node(1), "service", 40*time.Millisecond)
		p.send(0, "service", 100, 1)
	}},
	{name: "a slow actor that forwards", cause: "target", prepare: func(p *pair) {
		serve(p.t, p.Node(0), "backend", 0)
		_, err := p.Node(1).System.Root.SpawnNamed(actor.PropsFromFunc(func(c actor.Context) {
			if _, ok := c.Message().([]byte); ok {
				time.Sleep(4 * time.Second)
				c.Forward(p.Node(0).PID("backend"))
			}
		}), "service")
		require.NoError(p.t, err)
	}},
	{name: "a full window", cause: "credit", size: 60 << 10, opts: []actorstest.Option{actorstest.Configure(smallWindow)},
		prepare: func(p *pair) {
			serve(p.t, p.Node(1), "service", 0)
			for _, name := range []string{"a", "b", "c", "d", "e", "f"} {
				serve(p.t, p.Node(1), name, 4*time.Second)
				ctx, cancel := context.WithTimeout(p.t.Context(), 100*time.Millisecond)
				_ = p.Node(0).Send(ctx, p.Node(1).PID(name), make([]byte, 60<<10)) // the last ones find no credit
				cancel()
			}
		}},
	{name: "a large request on a slow link", cause: "network", size: 16 << 20, prepare: func(p *pair) {
		serve(p.t, p.Node(1), "service", 0)
	}},
	{name: "an outage", cause: "network", prepare: func(p *pair) {
		serve(p.t, p.Node(1), "service", 0)
		p.Partition(1)
		time.AfterFunc(4*time.Second, p.Heal)
	}},
}

func TestSlowCallIsBlamedOnItsCause(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	for _, c := range slowCalls {
		for kind, call := range callers {
			for outcome, timeout := range map[string]time.Duration{"answered": time.Minute, "timed out": 2500 * time.Millisecond} {
				virtual(t, c.name+"/"+kind+"/"+outcome, func(t *testing.T) {
					x, export := newExporter(t)
					p := newPair(t, append([]actorstest.Option{export, named}, c.opts...)...)
					defer p.Heal()
					time.Sleep(settle)
					c.prepare(p)
					var open snapshot.Calls
					seen := make(chan struct{})
					time.AfterFunc(2*time.Second, func() { open = p.Node(0).Snapshot().Calls; close(seen) })
					began := time.Now()
					err := call(p.Node(0), p.Node(1).PID("service"), make([]byte, c.size), timeout)
					took := time.Since(began)
					require.Equal(t, outcome == "answered", err == nil, "%v", err)
					<-seen
					assert.Equal(t, []any{1, true, c.cause}, []any{open.Open, open.Slowest.Open, open.Slowest.Cause}, "%+v", open.Slowest)

					time.Sleep(300 * time.Millisecond) // a future's timeout is noticed late
					calls := p.Node(0).Snapshot().Endpoints[0].Calls
					s := calls.Slowest
					assert.Equal(t, []any{"service", c.cause, false, 0}, []any{s.Actor, s.Cause, s.Open, calls.Open}, "%+v", s)
					assert.InDelta(t, took, s.Parts.Total(), float64(260*time.Millisecond))
					assert.True(t, err == nil || calls.Unanswered == 1)
					assert.Greater(t, x.sum(t, "peer_call_seconds_total "+c.cause), 0.9*took.Seconds())
					x.equal(t, map[string]float64{"peer_calls_total": 1, "call_seconds_count": 1, "peer_calls_open": 0,
						"peer_calls_unanswered_total": float64(calls.Unanswered), "peer_call_slowest_seconds": s.Parts.Total().Seconds()})
					assert.Regexp(t, "A call to actor service at node-1 took .* s, mostly .*"+c.cause, state(p.Node(0)))
					time.Sleep(15 * time.Second)
					assert.Empty(t, state(p.Node(0)))
				})
			}
		}
	}
}

func TestPartsOfACallAreExact(t *testing.T) {
	for kind, call := range callers {
		virtual(t, kind, func(t *testing.T) {
			p := newPair(t, actorstest.Links(40*time.Millisecond, 0))
			serve(t, p.Node(1), "service", 30*time.Millisecond)
			for range 10 {
				require.NoError(t, call(p.Node(0), p.Node(1).PID("service"), []byte{1}, time.Minute))
			}
			s := p.Node(0).Snapshot()
			assert.Equal(t, snapshot.CallParts{Network: 800 * time.Millisecond, Target: 300 * time.Millisecond}, s.Endpoints[0].Calls.Parts)
			assert.False(t, s.Calls.Slowest.Estimated)
			assert.Zero(t, s.Calls.Unanswered)
			assert.Zero(t, p.Node(1).Snapshot().Endpoints[0].Calls)

			require.Error(t, call(p.Node(0), p.Node(1).PID("service"), []byte{1}, 60*time.Millisecond))
			time.Sleep(time.Second)
			before := s.Calls.Parts
			s = p.Node(0).Snapshot()
			assert.InDelta(t, 70*time.Millisecond, s.Calls.Parts.Network-before.Network, float64(15*time.Millisecond), "up to a round trip")

			require.NoError(t, p.Stop(1))
			time.Sleep(time.Second)
			assert.Equal(t, s.Calls.Times, p.Node(0).Snapshot().Calls.Times, "the node's total outlives the session")
		})
	}
}

func TestReplyWithHeadersAtTheLimitArrives(t *testing.T) {
	virtual(t, "", func(t *testing.T) {
		p := newPair(t)
		_, err := p.Node(1).System.Root.SpawnNamed(actor.PropsFromFunc(func(c actor.Context) {
			if m, ok := c.Message().([]byte); ok {
				c.Respond(&actor.MessageEnvelope{Header: map[string]string{"k": strings.Repeat("v", len(m))}, Message: []byte("done")})
			}
		}), "service")
		require.NoError(t, err)
		for size := wire.MaxHeaders - 40; size <= wire.MaxHeaders-4; size++ {
			reply, err := actors.Ask[[]byte](t.Context(), p.Node(0).Node, p.Node(1).PID("service"), make([]byte, size))
			require.NoError(t, err)
			require.Equal(t, "done", string(reply))
		}
	})
}

func TestCallsToAMissingActorAreAProblemUntilTheyStop(t *testing.T) {
	for kind, call := range callers {
		virtual(t, kind, func(t *testing.T) {
			p := newPair(t, named)
			serve(t, p.Node(1), "service", 0)
			require.NoError(t, call(p.Node(0), p.Node(1).PID("service"), []byte{1}, time.Second))
			assert.Empty(t, state(p.Node(0)))
			for range 2 {
				for range 3 {
					require.ErrorIs(t, call(p.Node(0), p.Node(1).PID("missing"), []byte{1}, time.Second), actor.ErrDeadLetter)
					time.Sleep(time.Second)
				}
				assert.Regexp(t, `^3 calls got no answer in the last 3.0 s. The latest: call .*/missing: `, state(p.Node(0)))
				time.Sleep(10 * time.Second)
				assert.Empty(t, state(p.Node(0)))
			}
			s := p.Node(0).Snapshot()
			assert.EqualValues(t, 6, s.Endpoints[0].Calls.Unanswered)
			assert.LessOrEqual(t, s.Calls.AnsweredFutures, uint64(1))
		})
	}
}

func TestCallsThatMeetACleanShutdownAreNoProblem(t *testing.T) {
	virtual(t, "", func(t *testing.T) {
		p := newPair(t)
		serve(t, p.Node(1), "service", 500*time.Millisecond)
		results := make(chan error, 3)
		call := func(ctx context.Context) {
			_, err := p.Node(0).Ask(ctx, p.Node(1).PID("service"), []byte{1})
			results <- err
		}
		go call(t.Context()) // it prolongs the shutdown
		time.Sleep(100 * time.Millisecond)
		go call(t.Context()) // it crosses the announcement
		synctest.Wait()
		time.AfterFunc(100*time.Millisecond, func() { call(actors.FailFast(t.Context())) })
		require.NoError(t, p.Stop(1))
		require.ErrorIs(t, <-results, actor.ErrDeadLetter)
		require.ErrorIs(t, <-results, rma.ErrEndpointDown)
		require.NoError(t, <-results)
		assert.Equal(t, []snapshot.Outcomes{{Answered: 1, NotRun: 2}}, p.Node(0).Snapshot().Outcomes)
		assert.Empty(t, state(p.Node(0)))
	})
}

func TestCallsWithUnusableRepliesAreAProblem(t *testing.T) {
	type newReply struct{ Cents int }
	upgraded := actorstest.Configure(func(node int, cfg *actors.Config) {
		if node == 1 {
			cfg.JSONTypes = map[string]any{"reply": newReply{}}
		}
	})
	virtual(t, "", func(t *testing.T) {
		p := newPair(t, upgraded)
		_, err := p.Node(1).System.Root.SpawnNamed(actor.PropsFromFunc(func(c actor.Context) {
			if _, ok := c.Message().([]byte); ok {
				c.Respond(newReply{5})
			}
		}), "service")
		require.NoError(t, err)
		require.ErrorIs(t, callers["call"](p.Node(0), p.Node(1).PID("service"), []byte{1}, time.Second), rma.ErrOutcomeUnknown)
		assert.Regexp(t, `^1 call got no answer .*/service: .*unusable reply`, state(p.Node(0)))
		assert.Equal(t, []snapshot.Outcomes{{Unknown: 1}}, p.Node(0).Snapshot().Outcomes)

		serve(t, p.Node(1), "bytes", 0)
		_, err = actors.Ask[*actor.PID](t.Context(), p.Node(0).Node, p.Node(1).PID("bytes"), []byte{1})
		require.ErrorIs(t, err, actors.ErrBadReply)
		assert.Equal(t, []snapshot.Outcomes{{Unknown: 2}}, p.Node(0).Snapshot().Outcomes)
	})
}
