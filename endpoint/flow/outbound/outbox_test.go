package outbound

import (
	"context"
	"encoding/binary"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/endpoint/session"
	"railyard/rma"
	"railyard/wire"
	"railyard/wire/feature"
)

const (
	window     = 1 << 20
	maxMessage = 700 << 10
	part       = window / 64 // the cost of most messages here
)

type address string

func (a address) Address() string { return string(a) }

// testOutbox is an outbox whose session has no rails. The test plays the peer.
type testOutbox struct {
	*Outbox
	t       *testing.T
	now     time.Duration
	granted uint64
}

func newTestOutbox(t *testing.T, node string, budget *Budget) *testOutbox {
	s, err := session.New(session.Config{Opener: true, Window: window, MaxMessage: maxMessage}, rma.NewTable(nil, 0))
	require.NoError(t, err)
	s.SetProtocol(feature.Protocol{Version: 1, Features: feature.Required()})
	return &testOutbox{Outbox: NewOutbox(Config{Owner: address(node), Session: s, Budget: budget}), t: t, now: time.Second, granted: window}
}

// message returns a message of exactly that cost.
func message(target string, cost int) *Message {
	return &Message{Target: NewName(target), Type: NewName("t"), Payload: make([]byte, cost-session.MessageOverhead)}
}

func (o *testOutbox) send(m *Message) error {
	_, err := o.Send(o.now, m)
	return err
}

// fill sends to a target until it is refused, and returns how many messages were taken.
func (o *testOutbox) fill(target string) (n int) {
	for ; ; n++ {
		if err := o.send(message(target, part)); err != nil {
			require.ErrorIs(o.t, err, rma.ErrWindowFull)
			return n
		}
	}
}

// processed plays the peer after the target has processed n bytes: it grants them again, and returns a mark.
func (o *testOutbox) processed(target string, n uint64) {
	o.granted += n
	o.s.SetPeerLimits(o.granted, maxMessage) // the only way to raise the grant without a rail
	o.s.SetPeerLimits(window, maxMessage)
	o.HandleReport(o.now, append(binary.AppendUvarint(binary.AppendUvarint(nil, n), 0), target...))
}

// releaseInCycle releases a waiter, whose peer reports a wait cycle.
func (o *testOutbox) releaseInCycle(w *testWaiter) {
	o.Release(o.now, &w.Waiter)
	o.notice(wire.WindowChange{Kind: wire.WindowChainLength, Size: MaxChain})
	o.Release(o.now, &w.Waiter)
}

// deadline is Deadline without the measurements, which never end in a session that has no rails.
func (o *testOutbox) deadline() time.Duration {
	o.unacked.measureAt = 0
	return o.Deadline()
}

// tick advances the time to the outbox's deadline.
func (o *testOutbox) tick() {
	require.NotZero(o.t, o.deadline())
	o.now = o.deadline()
	o.Tick(o.now)
}

type testWaiter struct {
	Waiter
	results []error
	stalls  int
}

func (o *testOutbox) wait(m *Message, mayCycle bool) *testWaiter {
	w := new(testWaiter)
	w.Limit, w.Done = time.Second, func(err error) { w.results = append(w.results, err) }
	if mayCycle {
		w.Stalled = func() { w.stalls++ }
	}
	o.Wait(o.now, m, &w.Waiter)
	return w
}

var succeeded = []error{nil}

func (w *testWaiter) requireFailed(t *testing.T, with ...error) {
	t.Helper()
	require.Len(t, w.results, 1)
	for _, want := range with {
		require.ErrorIs(t, w.results[0], want)
	}
}

func TestEachTargetGetsHalfOfWhatIsLeft(t *testing.T) {
	o := newTestOutbox(t, "peer", NewBudget(0, 8*window))
	require.Equal(t, []int{32, 16, 8}, []int{o.fill("a"), o.fill("b"), o.fill("c")})
	require.EqualValues(t, 3, o.Full())
	o.processed("a", 32*part)
	require.Zero(t, o.InFlight(NewName("a")))
	require.Equal(t, 20, o.fill("a"))

	m := message("b", part)
	m.System = true
	require.NoError(t, o.send(m), "a system message needs no credit")
}

func TestBadReportsCreateNoCredit(t *testing.T) {
	o := newTestOutbox(t, "peer", NewBudget(0, 8*window))
	o.fill("a")
	huge := binary.AppendUvarint(nil, 1<<63)
	for _, report := range [][]byte{nil, {0x80}, {1}, {1, 0x80}, append(append(huge, huge...), "stranger"...)} {
		o.HandleReport(o.now, report)
		require.EqualValues(t, window/2, o.Free())
		require.EqualValues(t, window/2, o.InFlight(NewName("a")))
	}
}

func TestATargetIsServedInOrder(t *testing.T) {
	o := newTestOutbox(t, "peer", NewBudget(0, 8*window))
	o.fill("a")
	large, small := o.wait(message("a", 8*part), false), o.wait(message("a", 100), false)
	o.processed("a", part)
	require.Empty(t, small.results, "it would fit, but is behind the large one")
	require.ErrorIs(t, o.send(message("a", 100)), errQueued)
	require.NoError(t, o.send(message("b", 100)))

	o.Expire(o.now, &large.Waiter, true, context.DeadlineExceeded)
	large.requireFailed(t, rma.ErrWindowFull, context.DeadlineExceeded)
	require.Equal(t, succeeded, small.results)
	o.Expire(o.now, &small.Waiter, false, context.DeadlineExceeded)
	require.Equal(t, succeeded, small.results, "a wait ends once")
	require.False(t, o.Waiting())
}

func TestSmallMessagesYieldToALargeOneWhileCreditReturns(t *testing.T) {
	o := newTestOutbox(t, "peer", NewBudget(0, 8*window))
	o.fill("slow")
	large := o.wait(message("large", 40*part), false)
	passQuarter := func(prefix string) {
		for i := range 17 {
			target := prefix + string(rune('a'+i))
			require.NoError(t, o.send(message(target, part)))
			o.processed(target, part)
		}
		require.ErrorIs(t, o.send(message("next", 100)), errQueued)
	}
	passQuarter("first")
	o.tick() // the last of them has returned its credit since the hold began
	require.ErrorIs(t, o.send(message("next", 100)), errQueued)
	o.tick()
	require.Zero(t, o.deadline(), "no credit came back, so the slow actor may be stuck for good")
	passQuarter("second")

	require.Empty(t, large.results)
	o.processed("slow", 9*part)
	require.Equal(t, succeeded, large.results)
	require.NoError(t, o.send(message("next", 100)))
}

func TestAStalledSenderIsReleasedIntoTheBudget(t *testing.T) {
	budget := NewBudget(2*(part+entryOverhead), 8*window)
	o := newTestOutbox(t, "peer", budget)
	o.fill("a")
	m := message("a", part)
	m.Receipt = new(Receipt)
	w, began := o.wait(m, true), o.now
	o.Release(o.now, &w.Waiter)
	require.Empty(t, w.results, "the target has not stalled yet")
	o.tick()
	require.Equal(t, stallAfter, o.now-began)
	o.tick()
	require.Equal(t, 2, w.stalls, "it is asked again until it answers")
	o.releaseInCycle(w)
	require.Equal(t, succeeded, w.results)
	require.Same(t, o.Outbox, m.Receipt.Outbox())
	require.Equal(t, succeeded, o.wait(message("a", part), true).results, "later senders follow at once")

	third := o.wait(message("a", part), true)
	for len(third.results) == 0 {
		o.tick()
	}
	third.requireFailed(t, ErrOverflow)
	require.GreaterOrEqual(t, o.now-began, third.Limit)

	o.processed("a", 32*part)
	require.Zero(t, budget.Used())
	require.Zero(t, o.deadline())
	require.EqualValues(t, 2*part, o.InFlight(NewName("a")))
}

func TestShutdownKeepsWhatWasAccepted(t *testing.T) {
	budget := NewBudget(window, 8*window)
	o := newTestOutbox(t, "peer", budget)
	o.fill("a")
	o.fill("b")
	for i, target := range []string{"b", "a", "b"} {
		m := message(target, part)
		m.Wait, m.Payload[0] = Overflow, byte(i)
		require.NoError(t, o.send(m))
		m.Payload[0] = 99
	}
	w := o.wait(message("a", part), false)
	o.Drain(o.now)
	w.requireFailed(t, rma.ErrShutdown)
	require.ErrorIs(t, o.send(message("a", part)), rma.ErrShutdown)
	require.NoError(t, o.send(message("c", 100)), "what has credit still goes")

	o.Stop(errors.New("over"))
	sent := o.s.Sent()
	o.processed("a", 32*part)
	require.Equal(t, sent, o.s.Sent())
	require.ErrorIs(t, o.send(message("c", 100)), ErrStopped)
	var order []byte
	for _, a := range o.Abandon() {
		order = append(order, a.Payload[0])
	}
	require.Equal(t, []byte{0, 1, 2}, order)
	require.Zero(t, budget.Used())
}

func TestAMessageThatCanNeverFitDoesNotWait(t *testing.T) {
	o := newTestOutbox(t, "peer", NewBudget(0, 8*window))
	o.fill("a")
	o.wait(message("a", maxMessage+part), false).requireFailed(t, rma.ErrTooLarge)
}

func TestNotificationsTakeAndReturnCredit(t *testing.T) {
	o := newTestOutbox(t, "peer", NewBudget(0, 8*window))
	admit := func(unverified string) (n *Notification, begin bool, check string) {
		n = new(Notification)
		n.Init("a", window/4, unverified)
		begin, check = o.AdmitPut(o.now, n, new(session.Op))
		return n, begin, check
	}
	first, begin, _ := admit("")
	require.True(t, begin)
	admit("")
	require.EqualValues(t, window/2, o.Free())
	third, begin, _ := admit("")
	require.False(t, begin)
	o.PutEnded(third) // canceled
	require.False(t, o.Waiting())

	require.True(t, o.PutEnded(first))
	o.Serve(o.now)
	require.EqualValues(t, 2, o.s.Sent(), "a mark follows the query and the notification")
	size := binary.AppendUvarint(nil, window/4)
	o.HandleReport(o.now, append(append(size, size...), "a"...))
	require.EqualValues(t, window/4*3, o.Free())

	_, begin, check := admit("alias")
	require.False(t, begin)
	require.Equal(t, "alias", check)
	_, _, check = admit("alias")
	require.Empty(t, check, "one check serves both")
}

func TestASendWithCreditDoesNotAllocate(t *testing.T) {
	o := newTestOutbox(t, "peer", NewBudget(0, 8*window))
	target, typ, payload := NewName("a"), NewName("t"), make([]byte, 8)
	require.Zero(t, testing.AllocsPerRun(1000, func() { // the average rounds the session's batches and the marks away
		if _, err := o.Send(o.now, &Message{Target: target, Type: typ, Payload: payload}); err != nil {
			t.Fatal(err)
		}
	}))
}
