package outbound

import (
	"errors"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/rma"
)

type testLobby struct {
	*Lobby
	t    *testing.T
	now  time.Duration
	book map[string]string
}

func newTestLobby(t *testing.T, budget uint64) *testLobby {
	l := &testLobby{t: t, now: time.Second, book: map[string]string{}}
	l.Lobby = NewLobby(LobbyConfig{Budget: NewBudget(budget, 8*window), Window: window, MaxRoutes: 8, NodeAt: func(a string) string { return l.book[a] }})
	return l
}

func (l *testLobby) route(to string) *Route {
	if r := l.Find(to); r != nil {
		return r
	}
	return l.Add(l.now, address(to), true)
}

// connect returns an outbox that the node's own address leads to.
func (l *testLobby) connect(node string) *Outbox {
	o := newTestOutbox(l.t, node, l.cfg.Budget).Outbox
	l.Link(l.now, l.route(node), o)
	return o
}

// send sends a message whose first byte is n.
func (l *testLobby) send(to, target string, n byte) Placement {
	m := message(target, part)
	m.Payload[0] = n
	p, err := l.Send(l.now, l.route(to), m)
	require.NoError(l.t, err)
	return p
}

func numbers(messages []*Accepted) (list []byte) {
	for _, a := range messages {
		list = append(list, a.Payload[0])
	}
	return list
}

func TestOrderHoldsAcrossAddresses(t *testing.T) {
	l := newTestLobby(t, 0)
	o := l.connect("node")
	require.Nil(t, l.send("node", "a", 0).Held)
	require.Same(t, o, l.route("node").Direct())

	require.Same(t, l.route("alias"), l.send("alias", "a", 1).Resolve)
	require.Nil(t, l.route("node").Direct())
	require.NotNil(t, l.send("node", "a", 2).Held)
	require.Nil(t, l.send("alias", "a", 3).Resolve, "one resolver serves the waitlist")
	require.Nil(t, l.send("node", "b", 4).Held, "other actors are not delayed")
	require.Equal(t, Ready{Hurry: []*Route{l.route("alias")}, Deadline: l.now + graceForIP}, l.TakeReady(l.now, o))

	l.Changed()
	l.Link(l.now, l.route("alias"), o)
	require.True(t, l.Changed())
	require.Equal(t, []byte{1, 2, 3}, numbers(l.TakeReady(l.now, o).Messages))
	require.True(t, l.Empty())
	require.Nil(t, l.send("alias", "a", 5).Held)
	require.Same(t, o, l.route("node").Direct())
}

func TestWhatEndsTheWaitForAnotherAddress(t *testing.T) {
	for name, c := range map[string]struct {
		event    func(l *testLobby, other *Route, earlyAttempt uint64)
		released bool
	}{
		"grace period":      {func(l *testLobby, _ *Route, _ uint64) { l.now += graceForIP }, true},
		"another node":      {func(l *testLobby, r *Route, _ uint64) { l.Identified(r, "elsewhere", false) }, true},
		"address book":      {func(l *testLobby, _ *Route, _ uint64) { l.book["other"] = "elsewhere" }, true},
		"no answer":         {func(l *testLobby, r *Route, _ uint64) { n, _ := l.BeginAttempt(r); l.AttemptFailed(r, n) }, true},
		"no answer earlier": {func(l *testLobby, r *Route, early uint64) { l.AttemptFailed(r, early) }, false},
		"the same node":     {func(l *testLobby, r *Route, _ uint64) { l.Identified(r, "node", false); l.now += time.Hour }, false},
	} {
		t.Run(name, func(t *testing.T) {
			l := newTestLobby(t, 0)
			other := l.send("other", "a", 1).Resolve
			early, _ := l.BeginAttempt(other)
			o := l.connect("node")
			l.send("node", "a", 2)
			c.event(l, other, early)
			require.Equal(t, c.released, len(l.TakeReady(l.now, o).Messages) == 1)
		})
	}
}

func TestANewSessionHurriesUnidentifiedAddresses(t *testing.T) {
	l := newTestLobby(t, 0)
	l.book["known"] = "elsewhere"
	unknown := l.send("unknown", "a", 1).Resolve
	l.send("known", "a", 2)
	o := newTestOutbox(t, "node", l.cfg.Budget).Outbox
	require.Equal(t, []*Route{l.route("node"), unknown}, l.Link(l.now, l.route("node"), o))
	require.Equal(t, []*Route{l.route("alias")}, l.Link(l.now, l.route("alias"), o))
}

func TestAWaitlistIsBounded(t *testing.T) {
	l := newTestLobby(t, part+entryOverhead)
	r := l.route("node")
	for i := range 32 {
		l.send("node", "a", byte(i))
	}
	attempt, _ := l.BeginAttempt(r)
	m := message("a", part)
	_, err := l.Send(l.now, r, m)
	require.ErrorIs(t, err, rma.ErrWindowFull)
	m.Wait = Overflow
	_, err = l.Send(l.now, r, m)
	require.NoError(t, err)
	_, err = l.Send(l.now, r, m)
	require.ErrorIs(t, err, ErrOverflow)

	require.Len(t, l.GiveUp(r, attempt), 32, "the last message came after the attempt began")
	require.False(t, l.Resolved(l.now, r))
	l.Close()
	_, err = l.Send(l.now, r, m)
	require.ErrorIs(t, err, rma.ErrShutdown)
	require.Len(t, l.GiveUpUnlinked(), 1)
	require.True(t, l.Resolved(l.now, r))
	require.Zero(t, l.cfg.Budget.Used())
}

func TestAWaitlistWaitsForTheNextSession(t *testing.T) {
	l := newTestLobby(t, 0)
	l.send("node", "a", 1)
	first := l.connect("node")
	first.Stop(errors.New("over"))
	require.Empty(t, l.TakeReady(l.now, first).Messages)
	require.Equal(t, []byte{1}, numbers(l.TakeReady(l.now, l.connect("node")).Messages))
}

func TestOnlyIdleRoutesAreEvicted(t *testing.T) {
	l := newTestLobby(t, 0)
	l.connect("linked")
	linked, resolving := l.route("linked"), l.send("resolving", "a", 0).Resolve
	alone, replaced := l.route("alone"), l.route("replaced")
	for i := range 100 {
		l.now += time.Second
		l.route(strconv.Itoa(i))
		require.LessOrEqual(t, l.Routes(), 8)
	}
	require.EqualValues(t, 104-l.Routes(), l.Evictions())
	require.False(t, l.Evicted(linked) || l.Evicted(resolving))
	require.True(t, l.Evicted(alone) && l.Evicted(replaced))

	successor := l.route("replaced")
	for old, want := range map[*Route]*Route{alone: alone, replaced: successor} {
		p, err := l.Send(l.now, old, message("a", part))
		require.NoError(t, err)
		require.Same(t, want, p.Resolve)
	}
}
