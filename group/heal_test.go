package group_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/group"
	"railyard/internal/support/testenv"
	"railyard/rma"
	"railyard/supervision"
)

func TestANewVersionRevivesFailedMembersAtOnce(t *testing.T) {
	inWorld(t, 2, func(t *testing.T, w *world) {
		g := w.live(0, 1)
		require.Error(t, w.broadcast(g, badFill, 100_000))
		time.Sleep(10 * time.Second)
		require.ErrorIs(t, g.Wait(w.within(time.Second), 1), group.ErrTooFew)
		require.ErrorIs(t, w.broadcast(g, 1, 100_000), group.ErrNotLive)
		require.NoError(t, g.Wait(w.within(time.Second), 2))
		require.Equal(t, []byte{1, 1}, w.fills(g))
	})
}

func TestAFailedMemberIsTriedAgainEverMoreRarely(t *testing.T) {
	inWorld(t, 1, func(t *testing.T, w *world) {
		w.broken.Store(true)
		g := w.start(w.config("worker", 0))
		w.next(group.Failed)
		time.Sleep(10 * time.Minute)
		require.EqualValues(t, 11+7, w.starts.Load(), "after 15, 30 and 60 s, and then every two minutes")
		require.Equal(t, group.Failed, g.Members()[0].State)
		w.broken.Store(false)
		w.next(group.Live)
	})
}

func TestWaitOutlastsMembersThatAreTriedAgain(t *testing.T) {
	t.Run("a dependency is late", func(t *testing.T) {
		inWorld(t, 2, func(t *testing.T, w *world) {
			w.broken.Store(true)
			time.AfterFunc(time.Minute, func() { w.broken.Store(false) })
			require.NoError(t, w.start(w.config("worker", 0, 1)).Wait(t.Context(), 2))
			w.next(group.Failed)
		})
	})
	t.Run("an explicit policy waits for the node", func(t *testing.T) {
		inWorld(t, 2, func(t *testing.T, w *world) {
			cfg := w.config("worker", 1)
			cfg.Policy = supervision.PolicyFunc(func(supervision.History, supervision.Failure, time.Duration) supervision.Directive {
				return supervision.Directive{Action: supervision.Reroute}
			})
			g := w.start(cfg)
			w.next(group.Live)
			w.tell(g, 0, doPanic)
			w.next(group.Failed)
			w.Partition(1)
			time.Sleep(2 * outageLimit)
			time.AfterFunc(time.Minute, w.Heal)
			require.NoError(t, g.Wait(t.Context(), 1))
		})
	})
}

func TestAnExplicitPolicyLeavesAMemberFailed(t *testing.T) {
	for _, action := range []supervision.Action{supervision.Reroute, supervision.Stop} {
		inWorld(t, 1, func(t *testing.T, w *world) {
			cfg := w.config("worker", 0)
			cfg.Policy = supervision.PolicyFunc(func(supervision.History, supervision.Failure, time.Duration) supervision.Directive {
				return supervision.Directive{Action: action}
			})
			g := w.start(cfg)
			w.next(group.Live)
			w.tell(g, 0, doPanic)
			w.next(group.Failed)
			require.ErrorIs(t, g.Wait(t.Context(), 1), group.ErrTooFew)
			require.ErrorIs(t, w.broadcast(g, 1, 10), group.ErrNotLive)
			time.Sleep(10 * time.Minute)
			require.Equal(t, group.Failed, g.Members()[0].State)
			require.EqualValues(t, 1, w.starts.Load())
		})
	}
}

func TestAMemberIsLiveOnceItHasStarted(t *testing.T) {
	inWorld(t, 2, func(t *testing.T, w *world) {
		w.startDelay.Store(int64(5 * time.Second))
		g := w.start(w.config("worker", 0, 1))
		require.InDelta(t, 5, timed(func() { require.NoError(t, g.Wait(t.Context(), 1)) }).Seconds(), 0.1)
		must(g.Add(w.Address(1, 0)))
		time.Sleep(time.Second)
		require.NoError(t, w.broadcast(g, 1, 100_000), "a broadcast waits for a member that is starting")
	})
}

func TestABroadcastDoesNotWaitForTheRetryOfAFailedMember(t *testing.T) {
	inWorld(t, 2, func(t *testing.T, w *world) {
		g := w.live(1)
		require.Error(t, w.broadcast(g, badFill, 10))
		w.next(group.Failed)
		w.versionDelay.Store(int64(time.Second))
		for range 20 {
			require.Less(t, timed(func() { require.ErrorIs(t, w.broadcast(g, badFill, 10), group.ErrNotLive) }), 50*time.Millisecond)
			time.Sleep(100 * time.Millisecond)
		}
	})
}

func TestAnUnlistedMemberLeavesRoomForItsSuccessor(t *testing.T) {
	inWorld(t, 2, func(t *testing.T, w *world) {
		cfg, finder := w.config("worker"), new(list)
		cfg.Finder = finder
		finder.Store(&[]string{w.Address(1, 0)})
		g := w.start(cfg)
		w.next(group.Live)
		require.NoError(t, w.broadcast(g, 1, poolLimit/2))
		go group.AskOne[[]byte](t.Context(), g, doHang) //nolint:errcheck // it is never answered
		finder.Store(new([]string))
		w.next(group.Removed)
		finder.Store(&[]string{w.Address(1, 0)})
		w.next(group.Live)
		for fill := range byte(3) {
			require.NoError(t, w.broadcast(g, 2+fill, poolLimit/2))
		}
	})
}

func TestAMemberGetsTheVersionOnceItHasRoom(t *testing.T) {
	inWorld(t, 2, func(t *testing.T, w *world) {
		g := w.live(1)
		hog := must(w.pool(1).Lease(t.Context(), poolLimit, rma.RemoteRead))
		require.ErrorIs(t, w.broadcast(g, 1, 100_000), rma.ErrLimit)
		time.Sleep(time.Minute)
		require.NoError(t, hog.Release())
		time.Sleep(11 * time.Second)
		require.Equal(t, []byte{1}, w.fills(g))
		require.EqualValues(t, 1, w.starts.Load())
	})
}

func TestACrashedOwnersIncompleteCopyMakesRoom(t *testing.T) {
	inWorld(t, 4, func(t *testing.T, w *world) {
		w.limit(4, rate)
		g := w.live(1, 2)
		require.NoError(t, w.broadcast(g, 1, poolLimit/2))
		require.ErrorIs(t, g.Broadcast(w.within(200*time.Millisecond), []byte{2}, w.data(2, poolLimit/2)), rma.ErrOutcomeUnknown)
		data := w.Node(3).Ref(must(w.Node(3).Register(make([]byte, poolLimit/2), rma.RemoteRead)))
		w.Kill(0)
		g = must(group.Start(w.Node(3).Node, w.config("worker", 1, 2)))
		require.NoError(t, g.Wait(t.Context(), 2))
		require.NoError(t, g.Broadcast(t.Context(), []byte{0}, data))
	})
}

func TestAnUnlistedMemberAnswersItsCallsWithinALimit(t *testing.T) {
	inWorld(t, 3, func(t *testing.T, w *world) {
		cfg, finder := w.config("worker"), new(list)
		finder.Store(&[]string{w.Address(1, 0), w.Address(2, 0)})
		cfg.Finder = finder
		g := w.start(cfg)
		time.Sleep(4 * time.Second)
		finder.Store(new([]string))
		go group.AskOne[[]byte](t.Context(), g, doHang) //nolint:errcheck // it is never answered
		time.Sleep(time.Millisecond)
		require.Equal(t, []byte{1}, must(group.AskOne[[]byte](t.Context(), g, doAwait)))
		require.Equal(t, group.Removed, g.Members()[1].State)
		time.Sleep(time.Second)
		require.EqualValues(t, 1, w.running.Load())
		time.Sleep(2 * time.Minute)
		require.Zero(t, w.running.Load())
	})
}

// Versions follow each other as soon as a quorum has them.
func TestNoMemberStarves(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	const members, versions, size = 6, 48, 1 << 20
	for name, c := range map[string]struct {
		prepare func(w *world)
		last    int // the least number of versions that the last member handles
	}{
		"equally fast": {func(*world) {}, versions * 13 / 16},
		"one is slow":  {func(w *world) { w.Limit(members, 2*rate, 2*rate) }, versions / 8},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, members+1, func(t *testing.T, w *world) {
				w.limit(members+1, 10*rate)
				g := w.live(1, 2, 3, 4, 5, 6)
				c.prepare(w)
				for fill := range byte(versions) {
					require.NoError(t, g.BroadcastQuorum(t.Context(), 3, []byte{fill}, w.data(fill, size)))
				}
				handled := make([]int, members)
				for range len(w.versions) {
					handled[(<-w.versions).rank]++
				}
				t.Log(handled)
				for _, n := range handled[:members-1] {
					require.GreaterOrEqual(t, n, versions*2/3)
				}
				require.GreaterOrEqual(t, handled[members-1], c.last)
			})
		})
	}
}

func TestAMemberBecomesLiveAmongVersionsThatItCannotKeepUpWith(t *testing.T) {
	inWorld(t, 2, func(t *testing.T, w *world) {
		g := w.live()
		w.versionDelay.Store(int64(100 * time.Millisecond))
		for i := range 60 {
			_ = g.Broadcast(w.within(10*time.Millisecond), []byte{1})
			if i == 0 { // the member is too slow for that deadline
				must(g.Add(w.Address(1, 0)))
			}
			time.Sleep(10 * time.Millisecond)
		}
		require.Equal(t, group.Live, g.Members()[0].State)
	})
}

func TestIsolatedMembersFetchFromTheOwnerUntilTheyMeetAgain(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	inWorld(t, 5, func(t *testing.T, w *world) {
		size := 2 << 20
		w.limit(5, 10*rate)
		for a := 1; a < 5; a++ {
			for b := 1; b < a; b++ {
				w.Separate(a, b)
			}
		}
		g := w.live(1, 2, 3, 4)
		broadcast := func() time.Duration { return timed(func() { require.NoError(t, w.broadcast(g, 1, size)) }) }
		broadcast()
		broadcast()
		var took [9]time.Duration
		for i := range took {
			took[i] = broadcast()
			time.Sleep(4 * time.Second)
		}
		slices.Sort(took[:])
		require.Less(t, took[len(took)/2], 500*time.Millisecond, "four gets take 400 ms")
		require.Less(t, took[len(took)-1], 550*time.Millisecond, "they usually take 470 ms, give or take 40")
		w.Heal()
		time.Sleep(30 * time.Second)
		require.NoError(t, w.broadcast(g, 1, 1)) // frees the stores
		size *= 2
		require.Less(t, broadcast(), 400*time.Millisecond, "a team takes less than two gets")
	})
}
