package outbound

import (
	"strconv"
	"testing"

	"railyard/endpoint/session"
	"railyard/rma"
)

// More actors than the session's table holds get a few messages each. An actor that gets many must still be interned.
func TestRarelyUsedNamesAreNotInterned(t *testing.T) {
	s, err := session.New(session.Config{Opener: true}, rma.NewTable(nil, 0))
	if err != nil {
		t.Fatal(err)
	}
	for i := range 1 << 17 {
		rare := NewName("rare" + strconv.Itoa(i))
		for range 2 {
			if rare.resolve(s, 64).Interned() {
				t.Fatalf("actor %d has a number after two messages", i)
			}
		}
	}
	busy := NewName("busy")
	for range internAfter {
		busy.resolve(s, 64)
	}
	if n := busy.resolve(s, 64); !n.Interned() || n.S != "busy" {
		t.Fatalf("%q has no number after %d messages", n, internAfter)
	}
	if large := NewName("large"); !large.resolve(s, internAfter*bytesPerUse).Interned() {
		t.Error("the target of a large message is not interned, so a peer without credit marks cannot report its progress")
	}
	if once := NewNameOnce("once"); once.resolve(s, internAfter*bytesPerUse).Interned() {
		t.Error("a name that is used once has a number")
	}
}
