package member

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"railyard/examples/replicator/internal/replica"
	"railyard/internal/support/leaks"
	"railyard/rma"
)

// limit is how long anything may take on a machine that has other things to do.
const limit = 30 * time.Second

func TestMain(m *testing.M) { leaks.Main(m) }

// window is one with room for so many letters.
type window struct {
	room int
	sent []string
}

func (w *window) send(letter *wrapperspb.BytesValue) error {
	if w.room == 0 {
		return fmt.Errorf("no room: %w", rma.ErrWindowFull)
	}
	w.room--
	w.sent = append(w.sent, string(letter.Value))
	return nil
}

// TestOutbox: letters without room are kept in their order, in front of later ones, and go as soon as there is some.
func TestOutbox(t *testing.T) {
	w := &window{room: 1}
	o := outbox{try: w.send}
	for _, text := range []string{"a", "b", "c"} {
		require.NoError(t, o.post(wrapperspb.Bytes([]byte(text))))
	}
	assert.Equal(t, []string{"a"}, w.sent)
	w.room = 2
	require.NoError(t, o.post(wrapperspb.Bytes([]byte("d"))))
	assert.Equal(t, []string{"a", "b", "c"}, w.sent)
	w.room = 2
	require.NoError(t, o.flush())
	assert.Equal(t, []string{"a", "b", "c", "d"}, w.sent)
	assert.Empty(t, o.waiting)
}

// TestOutboxIsBounded: what does not fit is no letter less without a word.
func TestOutboxIsBounded(t *testing.T) {
	o := outbox{try: (&window{}).send}
	for range maxWaiting {
		require.NoError(t, o.post(wrapperspb.Bytes(nil)))
	}
	require.ErrorIs(t, o.post(wrapperspb.Bytes(nil)), errBehind)
	assert.Len(t, o.waiting, maxWaiting)

	other := errors.New("something else")
	o = outbox{try: func(*wrapperspb.BytesValue) error { return other }}
	require.ErrorIs(t, o.post(wrapperspb.Bytes(nil)), other)
	assert.Empty(t, o.waiting)
}

// TestProposals: while the council is at work, each member has two proposals in line at most, the newest ones; none of them is lost.
func TestProposals(t *testing.T) {
	asked, answer := make(chan replica.Command), make(chan struct{})
	p := newProposals(func(c replica.Command) {
		asked <- c
		<-answer
	})
	ctx, end := context.WithCancel(t.Context())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		p.run(ctx)
	}()
	next := func() replica.Command {
		t.Helper()
		select {
		case c := <-asked:
			return c
		case <-time.After(limit):
			require.FailNow(t, "the council was not asked")
			return replica.Command{}
		}
	}
	p.add(proposal{"x", replica.Command{Version: 1}})
	require.EqualValues(t, 1, next().Version)
	for version := range uint64(1000) {
		p.add(proposal{"x", replica.Command{Version: version}})
		p.add(proposal{"y", replica.Command{Version: version}})
		p.add(proposal{"x", replica.Command{Version: version, Primary: "y"}})
	}
	assert.Len(t, p.waiting, 3)
	for range 3 {
		answer <- struct{}{}
		require.EqualValues(t, 999, next().Version)
	}
	end()
	close(answer)
	<-ended
}

func TestUnseal(t *testing.T) {
	m := &Member{cfg: Config{Settings: replica.Settings{Self: "host:1"}}}
	l, ok := unseal(m.sealed(kindAsk, []byte("content")).Value)
	require.True(t, ok)
	assert.Equal(t, letter{"host:1", kindAsk, []byte("content")}, l)
	for _, b := range [][]byte{nil, {kindAsk}, {kindAsk, 1}} {
		_, ok := unseal(b)
		assert.False(t, ok, "%v", b)
	}
}
