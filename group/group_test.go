package group_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/group"
	"railyard/rma"
	"railyard/supervision"
)

func TestBadArgumentsAreRefused(t *testing.T) {
	inWorld(t, 2, func(t *testing.T, w *world) {
		for _, cfg := range []group.Config{{}, {Kind: "worker", Addresses: []string{""}}} {
			_, err := group.Start(w.Node(0).Node, cfg)
			require.ErrorIs(t, err, group.ErrInvalid)
		}
		_, err := group.Start(nil, w.config("worker"))
		require.ErrorIs(t, err, group.ErrInvalid)
		g, ctx := w.live(1), t.Context()
		_, err = g.Add("")
		require.ErrorIs(t, err, group.ErrInvalid)
		_, err = group.AskQuorum[[]byte](ctx, g, 0, which)
		require.ErrorIs(t, err, group.ErrInvalid)
		require.ErrorIs(t, g.BroadcastQuorum(ctx, -1, nil), group.ErrInvalid)
		_, err = group.AskOne[[]byte](ctx, g, nil)
		require.ErrorIs(t, err, actors.ErrNilMessage)
		_, err = group.AskAll[[]byte](ctx, g, struct{}{})
		require.ErrorIs(t, err, actors.ErrNotProtobuf)
		require.ErrorIs(t, g.Broadcast(ctx, struct{}{}), actors.ErrNotProtobuf)
		require.ErrorIs(t, g.Broadcast(ctx, nil, rma.Ref("no")), rma.ErrMalformed)
		require.ErrorIs(t, g.Broadcast(ctx, nil, nil), rma.ErrMalformed)
		require.Empty(t, w.versions)
	})
}

func TestAGroupMayBeEmpty(t *testing.T) {
	inWorld(t, 2, func(t *testing.T, w *world) {
		g := w.live()
		require.Empty(t, w.fills(g))
		_, err := group.AskOne[[]byte](w.within(time.Second), g, which)
		require.ErrorIs(t, err, group.ErrNotLive)
		require.ErrorIs(t, g.Wait(w.within(time.Second), 1), group.ErrTooFew)
		require.NoError(t, w.broadcast(g, 7, 100_000))
		require.Zero(t, must(g.Add(w.Address(1, 0))))
		require.Equal(t, []byte{0, 7}, must(group.AskOne[[]byte](w.within(time.Second), g, which)))
	})
}

func TestAMemberRestartsWithItsRankAndTheCurrentVersion(t *testing.T) {
	inWorld(t, 3, func(t *testing.T, w *world) {
		g := w.live(1, 2)
		require.NoError(t, w.broadcast(g, 7, 100_000))
		restarted := func(fault func()) error {
			fault()
			e := w.next(group.Restarting)
			require.Equal(t, 1, e.Rank)
			require.EqualValues(t, 1, w.next(group.Live).Version)
			require.Equal(t, []byte{7, 7}, w.fills(g))
			return e.Err
		}
		var panicked *supervision.PanicError
		require.ErrorAs(t, restarted(func() { w.tell(g, 1, doPanic) }), &panicked)
		require.Equal(t, "as asked", panicked.Value)
		require.ErrorIs(t, restarted(func() { w.tell(g, 1, doExit) }), group.ErrExited)
		require.ErrorIs(t, restarted(func() { w.Restart(2) }), rma.ErrPeerRestarted)
		require.Error(t, restarted(func() {
			require.NoError(t, w.Stop(2))
			time.Sleep(10 * time.Minute)
			w.Restart(2)
		}))
	})
}

func TestAMemberThatKeepsFailingIsFailedUntilItsNodesRestart(t *testing.T) {
	inWorld(t, 2, func(t *testing.T, w *world) {
		g := w.live(1)
		for range 11 {
			_, err := group.AskOne[[]byte](w.within(time.Minute), g, doPanic)
			require.ErrorIs(t, err, rma.ErrOutcomeUnknown)
		}
		require.ErrorContains(t, w.next(group.Failed).Err, "as asked")
		require.ErrorIs(t, g.Wait(w.within(time.Second), 1), group.ErrTooFew)
		_, err := group.AskOne[[]byte](t.Context(), g, which)
		require.ErrorIs(t, err, group.ErrNotLive)
		w.Restart(1)
		w.next(group.Live)
	})
}

func TestWaitSaysWhyAKindCannotStart(t *testing.T) {
	inWorld(t, 2, func(t *testing.T, w *world) {
		require.ErrorIs(t, w.start(w.config("unknown", 1)).Wait(t.Context(), 1), actors.ErrUnknownKind)
		typo := w.start(group.Config{Kind: "worker", Addresses: []string{"nowhere:7400"}})
		require.ErrorContains(t, typo.Wait(w.within(time.Second), 1), "connect to nowhere:7400: connection refused")
		require.ErrorContains(t, w.start(w.config("broken", 1)).Wait(w.within(time.Minute), 1), "in the producer")
	})
}

func TestAPolicyDelaysARestartAndEndsTheGroup(t *testing.T) {
	inWorld(t, 2, func(t *testing.T, w *world) {
		cfg := w.config("worker", 1)
		cfg.Policy = supervision.PolicyFunc(func(h supervision.History, _ supervision.Failure, _ time.Duration) supervision.Directive {
			if len(h.Recent) > 1 {
				return supervision.Directive{Action: supervision.Escalate}
			}
			return supervision.Directive{Action: supervision.Restart, Delay: 3 * time.Second}
		})
		g := w.start(cfg)
		w.next(group.Live)
		w.tell(g, 0, doPanic)
		require.InDelta(t, 3, timed(func() { w.next(group.Live) }).Seconds(), 0.1)
		w.tell(g, 0, doPanic)
		<-g.Done()
		require.ErrorIs(t, g.Err(), group.ErrStopped)
		require.ErrorContains(t, g.Err(), "as asked")
	})
}

func TestAMissingNodeDelaysNoOther(t *testing.T) {
	inWorld(t, 3, func(t *testing.T, w *world) {
		w.Partition(1)
		require.Less(t, timed(func() {
			g := w.start(w.config("worker", 1, 2))
			require.NoError(t, g.Wait(t.Context(), 1))
			var failed group.Errors
			require.ErrorAs(t, w.broadcast(g, 1, 100_000), &failed)
			require.Len(t, failed, 1)
			results, _ := group.AskAll[[]byte](t.Context(), g, which)
			require.ErrorIs(t, results[0].Err, group.ErrNotLive)
			require.Equal(t, []byte{1, 1}, results[1].Reply)
			require.NoError(t, g.Stop(t.Context()))
		}), time.Second)
	})
}

func TestRanksSurviveAddAndRemove(t *testing.T) {
	inWorld(t, 4, func(t *testing.T, w *world) {
		g := w.live(1, 1, 2, 0)
		require.Equal(t, 2, g.Remove(w.Address(1, 0)))
		require.Zero(t, g.Remove(w.Address(1, 0)))
		require.Equal(t, 1, g.Remove(w.Address(2, 0)))
		require.Equal(t, 2, must(g.Add(w.Address(2, 0))))
		require.Equal(t, 0, must(g.Add(w.Address(3, 0))))
		require.NoError(t, g.Wait(w.within(time.Second), 3))
		results := must(group.AskAll[[]byte](t.Context(), g, which))
		require.ErrorIs(t, results[1].Err, group.ErrNotLive)
		for _, rank := range []int{0, 2, 3} {
			require.EqualValues(t, rank, results[rank].Reply[0])
		}
		require.EqualValues(t, 3, w.running.Load())
	})
}

type list struct{ atomic.Pointer[[]string] }

func (l *list) Find(context.Context) ([]string, error) {
	if addresses := l.Load(); addresses != nil {
		return *addresses, nil
	}
	return nil, assert.AnError
}

func TestMembersFollowAFinder(t *testing.T) {
	inWorld(t, 3, func(t *testing.T, w *world) {
		cfg, finder := w.config("worker"), new(list)
		cfg.Finder = finder
		g := w.start(cfg)
		live := func(addresses *[]string) (found []string) {
			finder.Store(addresses)
			time.Sleep(6 * time.Second)
			for _, m := range g.Members() {
				if m.State == group.Live {
					found = append(found, m.Address)
				}
			}
			require.Len(t, found, int(w.running.Load()))
			return found
		}
		first, second := w.Address(1, 0), w.Address(2, 0)
		require.Equal(t, []string{first}, live(&[]string{w.Address(0, 1), first, first, w.Address(1, 1)}))
		require.Equal(t, []string{first}, live(nil), "a failed lookup changes nothing")
		require.Equal(t, []string{first, second}, live(&[]string{w.Address(1, 1), second}))
		require.Equal(t, []string{second}, live(&[]string{second}))
	})
}

func TestTheGroupEndsWithItsOwner(t *testing.T) {
	for name, end := range map[string]func(w *world, g *group.Group, owner *actor.PID){
		"Stop":         func(w *world, g *group.Group, _ *actor.PID) { require.NoError(w.t, g.Stop(w.t.Context())) },
		"owner stops":  func(w *world, _ *group.Group, owner *actor.PID) { w.Node(0).System.Root.Stop(owner) },
		"owner panics": func(w *world, _ *group.Group, owner *actor.PID) { w.Node(0).System.Root.Send(owner, doPanic) },
		"node stops":   func(w *world, _ *group.Group, _ *actor.PID) { require.NoError(w.t, w.Stop(0)) },
		"node dies":    func(w *world, _ *group.Group, _ *actor.PID) { w.Kill(0); time.Sleep(2 * outageLimit) },
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, 3, func(t *testing.T, w *world) {
				var g *group.Group
				owner := w.Node(0).System.Root.Spawn(actor.PropsFromFunc(func(c actor.Context) {
					switch m := c.Message().(type) {
					case *actor.Started:
						if g == nil {
							g = must(group.Start(w.Node(0).Node, group.Config{Kind: "worker", Owner: c,
								Addresses: []string{w.Address(1, 0), w.Address(2, 0)}}))
						}
					case group.Event:
						w.events <- m
					case []byte:
						panic("as asked")
					}
				}))
				w.next(group.Live)
				require.Same(t, w.next(group.Live).Group, g)
				require.NoError(t, w.broadcast(g, 1, 100_000))
				end(w, g, owner)
				<-g.Done()
				time.Sleep(time.Second)
				require.Zero(t, w.running.Load())
				require.Zero(t, w.pool(1).Stats().Used+w.pool(2).Stats().Used)
				_, errAll := group.AskAll[[]byte](t.Context(), g, which)
				_, errOne := group.AskOne[[]byte](t.Context(), g, which)
				_, errAdd := g.Add(w.Address(1, 0))
				for _, err := range []error{errAll, errOne, errAdd, g.Wait(t.Context(), 1), g.Broadcast(t.Context(), nil)} {
					require.ErrorIs(t, err, group.ErrStopped)
				}
			})
		})
	}
}

func TestAKindWithoutAStoreTakesOnlyCalls(t *testing.T) {
	inWorld(t, 2, func(t *testing.T, w *world) {
		g := w.start(w.config("plain", 1))
		w.next(group.Live)
		require.ErrorIs(t, w.broadcast(g, 1, 10), rma.ErrUnsupported)
		w.tell(g, 0, doExit)
		require.ErrorIs(t, w.next(group.Restarting).Err, group.ErrExited)
		w.next(group.Live)
		require.Equal(t, []byte{0}, w.fills(g))
	})
}
