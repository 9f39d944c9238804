package outbound

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/rma"
	"railyard/wire"
)

// newBudgetedOutbox returns an outbox whose peer has granted that much of its window.
func newBudgetedOutbox(t *testing.T, budget *Budget, size uint64) *testOutbox {
	o := newTestOutbox(t, "peer", budget)
	o.control = []string{}
	o.s.Lane(0).Attach(o.now, 3, nil)
	o.s.SetPeerWindowSize(size)
	return o
}

func (o *testOutbox) notice(n wire.WindowChange) { o.HandleNotice(o.now, n.Encode()) }

func blocking(m *Message) *Message {
	m.Wait = Blocking
	return m
}

func TestASendThatCannotWaitIsTakenAsInAFixedWindow(t *testing.T) {
	for _, size := range []uint64{0, part, window / 2, window} {
		budget := NewBudget(0, 8*window)
		o := newBudgetedOutbox(t, budget, size)
		require.Equal(t, []int{32, 16, 8}, []int{o.fill("a"), o.fill("b"), o.fill("c")}, "size %d", size)
		require.LessOrEqual(t, o.inUse(), size)
		o.notice(wire.WindowChange{Kind: wire.WindowResize, Size: window})
		o.processed("c", o.InFlight(NewName("c")))
		o.processed("b", o.InFlight(NewName("b")))
		o.processed("a", o.InFlight(NewName("a")))
		require.False(t, o.Waiting())
		parked, _ := budget.Held()
		require.Zero(t, parked)
	}
}

func TestABlockingSenderIsRefusedOnlyOnceThePeerHasHadItsTime(t *testing.T) {
	o := newBudgetedOutbox(t, NewBudget(0, 8*window), 0)
	require.ErrorIs(t, o.send(blocking(message("a", part))), rma.ErrWindowFull)
	expire := func(m *Message, after time.Duration) *testWaiter {
		w := o.wait(blocking(m), false)
		o.now += after
		o.Expire(o.now, &w.Waiter, false, context.DeadlineExceeded)
		return w
	}
	call := message("a", part)
	call.Receipt = new(Receipt)
	expire(call, time.Millisecond).requireFailed(t, rma.ErrWindowFull)
	require.Equal(t, succeeded, expire(message("a", part), time.Millisecond).results)
	expire(message("a", part), growsWithin).requireFailed(t, rma.ErrWindowFull)
}

func TestASenderThatCanWaitLeavesOneMessageForTheWindowToGrow(t *testing.T) {
	o := newBudgetedOutbox(t, NewBudget(0, 8*window), 0)
	m := message("a", part)
	m.Wait = Plain
	require.NoError(t, o.send(m))
	require.ErrorIs(t, o.send(m), rma.ErrWindowFull)
	o.notice(wire.WindowChange{Kind: wire.WindowPause, Actor: "b"})
	o.notice(wire.WindowChange{Kind: wire.WindowResize, Size: window})
	m.Target = NewName("b")
	require.ErrorIs(t, o.send(m), errPaused)
}

func TestNothingIsParkedForAStuckActor(t *testing.T) {
	o := newBudgetedOutbox(t, NewBudget(0, 8*window), window)
	o.notice(wire.WindowChange{Kind: wire.WindowPause, Actor: "a"})
	require.NoError(t, o.send(message("a", part)))
	o.notice(wire.WindowChange{Kind: wire.WindowStall, Actor: "a"})
	o.now += StuckAfter
	require.ErrorIs(t, o.send(message("a", part)), rma.ErrWindowFull)
	o.processed("a", 0)
	o.now += StuckAfter - 1
	require.NoError(t, o.send(message("a", part)), "an older peer reports no stall")
	o.now++
	require.ErrorIs(t, o.send(message("a", part)), rma.ErrWindowFull)
}

func TestAWaitCycleMayParkForAStuckActor(t *testing.T) {
	o := newBudgetedOutbox(t, NewBudget(0, 8*window), window)
	o.notice(wire.WindowChange{Kind: wire.WindowPause, Actor: "a"})
	w := o.wait(message("a", part), true)
	o.notice(wire.WindowChange{Kind: wire.WindowStall, Actor: "a"})
	o.now += StuckAfter
	o.releaseInCycle(w)
	require.Equal(t, succeeded, w.results)
}

func TestAnIdleTargetsAnswerDoesNotHideAWaitCycle(t *testing.T) {
	o := newBudgetedOutbox(t, NewBudget(0, 8*window), 0)
	w := o.wait(message("a", part), true)
	o.now += stallAfter
	o.processed("a", 0)
	o.releaseInCycle(w)
	require.Equal(t, succeeded, w.results)
}

func TestAnExpeditedMessagePassesAPauseThatHasAnAllowance(t *testing.T) {
	for name, expedite := range map[string]func(*testOutbox){
		"flush":    func(o *testOutbox) { o.Expedite(o.now) },
		"shutdown": func(o *testOutbox) { o.Drain(o.now) },
	} {
		o := newBudgetedOutbox(t, NewBudget(0, 8*window), window)
		o.notice(wire.WindowChange{Kind: wire.WindowPause, Actor: "a"})
		require.NoError(t, o.send(message("a", part)))
		expedite(o)
		require.True(t, o.Waiting(), name)
		o.notice(wire.WindowChange{Kind: wire.WindowPause, Actor: "a", Size: 1})
		require.False(t, o.Waiting(), name)
	}
}

func TestAPauseSparesASenderWithinItsAllowance(t *testing.T) {
	o := newBudgetedOutbox(t, NewBudget(0, 8*window), window)
	o.notice(wire.WindowChange{Kind: wire.WindowPause, Actor: "a", Size: 2 * part})
	require.NoError(t, o.send(blocking(message("a", part))))
	require.NoError(t, o.send(blocking(message("a", part))))
	require.ErrorIs(t, o.send(blocking(message("a", part))), errPaused)
	o.notice(wire.WindowChange{Kind: wire.WindowPause, Actor: "a", Size: 3 * part})
	require.NoError(t, o.send(blocking(message("a", part))))
}

func TestAMessageThatHasWaitedThroughAPauseIsSparedByTheNext(t *testing.T) {
	o := newBudgetedOutbox(t, NewBudget(0, 8*window), 0)
	o.notice(wire.WindowChange{Kind: wire.WindowPause, Actor: "a"})
	first, second := o.wait(blocking(message("a", part)), false), o.wait(blocking(message("a", part)), false)
	o.notice(wire.WindowChange{Kind: wire.WindowResume, Actor: "a"})
	o.notice(wire.WindowChange{Kind: wire.WindowPause, Actor: "a"})
	o.notice(wire.WindowChange{Kind: wire.WindowResize, Size: window})
	require.Equal(t, succeeded, first.results)
	require.Empty(t, second.results)
}

func TestParkedMessagesAreBoundedOverAllPeers(t *testing.T) {
	const limit, peers = 2 * window, 50
	budget := NewBudget(0, limit/2)
	for i := range peers {
		o, taken := newBudgetedOutbox(t, budget, 0), 0
		for ; ; taken++ {
			m := message("a", 1200)
			copy(m.Payload, fmt.Sprint(i, " ", taken))
			if o.send(m) != nil {
				break
			}
		}
		require.True(t, taken > 0 || i > peers/2, "peer %d: the others have left it nothing", i)
	}
	parked, _ := budget.Held()
	require.LessOrEqual(t, parked, uint64(limit))
	require.Greater(t, parked, uint64(limit/2))
}

func TestEqualParkedPayloadsAreKeptOnce(t *testing.T) {
	budget := NewBudget(0, 2*window)
	var outboxes []*testOutbox
	for range 50 {
		o := newBudgetedOutbox(t, budget, 0)
		for i := range 16 {
			m := message("a", part)
			m.Payload[part/2] = byte(i)
			require.NoError(t, o.send(m))
		}
		outboxes = append(outboxes, o)
	}
	parked, _ := budget.Held()
	require.Less(t, parked, uint64(2*16*part))
	for _, o := range outboxes {
		o.Stop(ErrStopped)
		for i, a := range o.Abandon() {
			require.EqualValues(t, i, a.Payload[part/2])
		}
	}
	parked, _ = budget.Held()
	require.Zero(t, parked)
	require.Empty(t, budget.payloads)
}

func TestUnacknowledgedMessagesAreBoundedOverAllPeers(t *testing.T) {
	budget := NewBudget(0, window)
	fill := func(o *testOutbox, target string) (err error) {
		for err == nil {
			err = o.send(blocking(message(target, part)))
		}
		return err
	}
	first, second := newBudgetedOutbox(t, budget, window), newBudgetedOutbox(t, budget, window)
	require.ErrorIs(t, fill(first, "a"), rma.ErrWindowFull)
	require.ErrorIs(t, fill(second, "a"), errUnacked)
	require.Less(t, second.inUse(), first.inUse())
	require.NoError(t, second.send(blocking(message("light", 100))))
	first.Stop(ErrStopped)
	first.Abandon()
	second.now = second.Deadline()
	second.Tick(second.now)
	require.NoError(t, second.send(blocking(message("a", part))))
}
