package outbound

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/rma"
	"railyard/wire"
)

// outcome is what becomes of a message that finds no credit.
type outcome string

const (
	kept           outcome = "kept at once"
	refused        outcome = "refused at once"
	keptAtDeadline outcome = "waits, and is kept at its deadline"
	waits          outcome = "waits, and fails at its deadline"
)

// outcomeOf sends as a route does. The deadline is two seconds away.
func (o *testOutbox) outcomeOf(m *Message) outcome {
	err := o.send(m)
	if err == nil {
		require.True(o.t, o.Waiting(), "it had credit")
		return kept
	}
	require.ErrorIs(o.t, err, rma.ErrWindowFull)
	if !m.Wait.Waits() {
		return refused
	}
	w := o.wait(m, m.Wait == Plain)
	if len(w.results) > 0 {
		w.requireFailed(o.t, rma.ErrWindowFull)
		return refused
	}
	o.now += 2 * time.Second
	o.Expire(o.now, &w.Waiter, false, context.DeadlineExceeded)
	if w.results[0] == nil {
		return keptAtDeadline
	}
	w.requireFailed(o.t, rma.ErrWindowFull, context.DeadlineExceeded)
	return waits
}

// stall has the peer pause the target, and report that it processes nothing.
func (o *testOutbox) stall(target string) {
	o.notice(wire.WindowChange{Kind: wire.WindowPause, Actor: target})
	require.ErrorIs(o.t, o.send(blocking(message(target, part))), errPaused)
	o.now += StallReport
	o.notice(wire.WindowChange{Kind: wire.WindowStall, Actor: target})
}

func TestWhatEachSenderDoesWithoutCredit(t *testing.T) {
	modes := []WaitMode{NoWait, Overflow, Plain, Blocking, Expired}
	for _, k := range []struct {
		situation string
		prepare   func(o *testOutbox)
		want      []outcome // by mode
	}{
		{"the window has yet to grow", func(o *testOutbox) { o.s.SetPeerWindowSize(0) },
			[]outcome{kept, kept, kept, waits, kept}},
		{"the actor is paused", func(o *testOutbox) { o.notice(wire.WindowChange{Kind: wire.WindowPause, Actor: "a"}) },
			[]outcome{kept, kept, keptAtDeadline, waits, kept}},
		{"the actor has its share", func(o *testOutbox) { o.fill("a") },
			[]outcome{refused, kept, waits, waits, refused}},
		{"the actor has stalled", func(o *testOutbox) { o.stall("a"); o.now += StuckAfter / 2 },
			[]outcome{kept, kept, keptAtDeadline, waits, kept}},
		{"the actor is stuck", func(o *testOutbox) { o.stall("a"); o.now += StuckAfter },
			[]outcome{refused, kept, refused, waits, refused}},
		{"the peer is silent", func(o *testOutbox) {
			o.s = newTestOutbox(o.t, "peer", o.budget).s // it has no rail
			o.s.SetPeerWindowSize(0)
		}, []outcome{kept, kept, kept, kept, kept}},
	} {
		for i, mode := range modes {
			o := newBudgetedOutbox(t, NewBudget(window, 8*window), window)
			k.prepare(o)
			m := message("a", part)
			m.Wait = mode
			require.Equal(t, k.want[i], o.outcomeOf(m), "%s, mode %d", k.situation, mode)
		}
	}
}
