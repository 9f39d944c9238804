package outbound

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/rma"
	"railyard/wire"
)

// pass ticks until the waiter has a result, for at most limit, and returns how long that took. It calls each after every tick.
func (o *testOutbox) pass(w *testWaiter, limit time.Duration, each func()) time.Duration {
	began := o.now
	for len(w.results) == 0 && o.now-began < limit {
		o.tick()
		each()
	}
	return o.now - began
}

func TestAPlainSenderWaitsUntilItsTargetIsStuck(t *testing.T) {
	const never = 10 * StuckAfter
	for name, k := range map[string]struct {
		size uint64
		peer func(o *testOutbox)
		want time.Duration
	}{
		"stuck":                       {window, func(*testOutbox) {}, StuckAfter},
		"slow":                        {window, func(o *testOutbox) { o.processed("a", 0) }, never},
		"idle beside stuck actors":    {0, func(o *testOutbox) { o.processed("a", 0) }, StuckAfter},
		"idle beside slow actors":     {0, func(o *testOutbox) { o.processed("a", 0); o.notice(wire.WindowChange{Kind: wire.WindowMoving}) }, never},
		"stuck beside slow actors":    {0, func(o *testOutbox) { o.notice(wire.WindowChange{Kind: wire.WindowMoving}) }, StuckAfter},
		"behind a transfer that lags": {window, func(o *testOutbox) { o.unacked.counted = unackedStep }, never},
		"stuck beside later transfers": {window, func(o *testOutbox) {
			o.unacked.counted = uint64(o.now/(10*time.Second)%2) * unackedStep
		}, StuckAfter},
	} {
		o := newBudgetedOutbox(t, NewBudget(0, 8*window), k.size)
		if k.size > 0 {
			o.notice(wire.WindowChange{Kind: wire.WindowPause, Actor: "a"})
		}
		w := o.wait(message("a", part), true)
		k.peer(o)
		require.InDelta(t, k.want, o.pass(w, never, func() { k.peer(o) }), float64(stallAfter), name)
		if k.want != never {
			w.requireFailed(t, errStuck, rma.ErrWindowFull)
		}
	}
}

func TestALongDeadlineOutlastsAStuckTarget(t *testing.T) {
	o := newBudgetedOutbox(t, NewBudget(0, 8*window), window)
	o.stall("a")
	w := o.wait(message("a", part), true)
	w.Limit = time.Hour
	o.pass(w, 10*StuckAfter, func() {})
	require.Empty(t, w.results)
}

func TestOnlyACycleReleasesASender(t *testing.T) {
	for length, want := range map[uint64]time.Duration{0: StuckAfter - growsWithin, 3: StuckAfter - growsWithin, MaxChain: stallAfter} {
		o := newBudgetedOutbox(t, NewBudget(window, 8*window), window)
		o.notice(wire.WindowChange{Kind: wire.WindowPause, Actor: "a"})
		w := o.wait(message("a", part), true)
		took := o.pass(w, time.Hour, func() {
			o.Release(o.now, &w.Waiter)
			if o.chain.asking {
				o.notice(wire.WindowChange{Kind: wire.WindowChainLength, Size: length})
			}
		})
		require.Equal(t, succeeded, w.results)
		require.InDelta(t, want, took, float64(reviewEvery), "length %d", length)
	}
}

func TestTerminatedFollowsKeptMessagesUntilItsWatcherIsStuck(t *testing.T) {
	for _, resumes := range []bool{true, false} {
		o := newBudgetedOutbox(t, NewBudget(0, 8*window), window)
		o.notice(wire.WindowChange{Kind: wire.WindowPause, Actor: "a"})
		require.NoError(t, o.send(message("a", part)))
		terminated := &Message{Target: NewName("a"), Type: NewName(TerminatedType), System: true, Receipt: new(Receipt)}
		require.NoError(t, o.send(terminated))
		queued := func() bool {
			_, waiting, _ := terminated.Receipt.Transit()
			return waiting
		}
		require.True(t, queued())
		if resumes {
			o.notice(wire.WindowChange{Kind: wire.WindowPause, Actor: "a", Size: 1})
			require.False(t, o.Waiting())
			continue
		}
		began := o.now
		for queued() {
			o.tick()
		}
		require.InDelta(t, StuckAfter, o.now-began, float64(stallAfter))
		require.Zero(t, o.deadline())
	}
}

func TestShutdownGivesUpOnlyOnStuckTargets(t *testing.T) {
	const wait = 5 * time.Second
	o := newBudgetedOutbox(t, NewBudget(window, 8*window), window)
	o.credit.chargeNotification("b", window) // a message would stay unacknowledged
	m := message("a", part)
	require.ErrorIs(t, o.send(m), errWindow)
	m.Wait = Overflow
	require.NoError(t, o.send(m))
	o.Drain(o.now)
	began := o.now
	o.now += 2 * wait
	o.processed("a", 0)
	require.Equal(t, began+StuckAfter, o.GivesUpAt(o.now, wait), "an idle target must not prolong the wait")

	movedAt := o.now
	o.now += StallReport
	o.notice(wire.WindowChange{Kind: wire.WindowStall, Actor: "a"})
	require.Equal(t, movedAt+StuckAfter, o.GivesUpAt(o.now, 0))
	require.Equal(t, movedAt+wait, o.GivesUpAt(o.now, wait))
}
