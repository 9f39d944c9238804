package outbound

import (
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"railyard/endpoint/session"
	"railyard/rma"
)

// More actors than the session's table holds get a few messages each. An actor that gets many must still be interned.
func TestRarelyUsedNamesAreNotInterned(t *testing.T) {
	s, err := session.New(session.Config{Opener: true}, rma.NewTable(nil, 0))
	if err != nil {
		t.Fatal(err)
	}
	o := &Outbox{s: s}
	for i := range 1 << 17 {
		rare := NewName("rare" + strconv.Itoa(i))
		for range 2 {
			if rare.resolve(1, o, 64).Interned() {
				t.Fatalf("actor %d has a number after two messages", i)
			}
		}
	}
	busy := NewName("busy")
	for range internAfter {
		busy.resolve(1, o, 64)
	}
	if n := busy.resolve(1, o, 64); !n.Interned() || n.S != "busy" {
		t.Fatalf("%q has no number after %d messages", n, internAfter)
	}
	if large := NewName("large"); !large.resolve(1, o, internAfter*bytesPerUse).Interned() {
		t.Error("the target of a large message is not interned, so a peer without credit marks cannot report its progress")
	}
	if once := NewNameOnce("once"); once.resolve(1, o, internAfter*bytesPerUse).Interned() {
		t.Error("a name that is used once has a number")
	}
}

func TestShortLivedNamesAreNotInternedHoweverBusy(t *testing.T) {
	o := newTestOutbox(t, "peer", NewBudget(0, window))
	for i := range 4 * fewNames {
		name := NewName(strconv.Itoa(i))
		require.Equal(t, i < fewNames, name.resolve(o.now, o.Outbox, internAfter*bytesPerUse).Interned())
	}
	lasting := NewName("lasting")
	require.False(t, lasting.resolve(o.now, o.Outbox, internAfter*bytesPerUse).Interned())
	require.True(t, lasting.resolve(o.now+internAge, o.Outbox, 1).Interned())
}
