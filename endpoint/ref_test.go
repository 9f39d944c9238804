package endpoint

import (
	"strconv"
	"testing"

	"railyard/endpoint/session"
	"railyard/rma"
)

// More actors than the session's table has places are sent a few messages each. One that is written to often gets its number all the same.
func TestNamesThatAreUsedRarelyTakeNoPlace(t *testing.T) {
	s, err := session.New(session.Config{Opener: true}, rma.NewTable(nil, 0))
	if err != nil {
		t.Fatal(err)
	}
	for i := range 1 << 17 {
		rare := NewRef("rare" + strconv.Itoa(i))
		for range 2 {
			if rare.resolve(s, 64).Interned() {
				t.Fatalf("actor %d has a number after two messages", i)
			}
		}
	}
	busy := NewRef("busy")
	for range often {
		busy.resolve(s, 64)
	}
	if n := busy.resolve(s, 64); !n.Interned() || n.S != "busy" {
		t.Fatalf("%q has no number after %d messages", n, often)
	}
	if large := NewRef("large"); !large.resolve(s, often*largeUse).Interned() {
		t.Error("who is sent something large has no number: nothing holds it to its share of the window")
	}
	if once := NewRefOnce("once"); once.resolve(s, often*largeUse).Interned() {
		t.Error("a name that is used once has a number")
	}
}
