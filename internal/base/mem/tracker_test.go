package mem

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"railyard/internal/support/testenv"

	"github.com/stretchr/testify/require"
)

// Pieces of many sizes come and go in one range, and operations use random bytes of it.
func TestTrackerCountsTheUsesOfEachPiece(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	var tracker Tracker
	random, memory := rand.New(rand.NewPCG(1, 2)), make([]byte, 4<<20)
	uses := make(map[*Tracked]int)
	owner := func(b []byte) *Tracked {
		for p := range uses {
			if p.span.Overlaps(Of(b)) {
				return p
			}
		}
		return nil
	}
	for range 3000 {
		size := 1 + random.IntN(1<<20>>random.IntN(16))
		b := memory[random.IntN(len(memory)-size):][:size]
		if p := owner(b); p == nil {
			uses[tracker.Track(b)] = 0
		} else if random.IntN(3) == 0 {
			tracker.Forget(p)
			delete(uses, p)
		}
		var use *Use
		for range random.IntN(6) {
			b := memory[random.IntN(len(memory)):][:1]
			require.Same(t, owner(b), tracker.Find(b))
			if use = tracker.Add(use, b); owner(b) != nil {
				uses[owner(b)]++
			}
		}
		for p, n := range uses {
			require.Equal(t, n > 0, p.InUse())
			uses[p] = 0
		}
		use.End()
		require.False(t, slices.ContainsFunc(slices.Collect(maps.Keys(uses)), (*Tracked).InUse))
	}
	for p := range uses {
		tracker.Forget(p)
	}
	require.Zero(t, tracker.classes.Load())
	for key := range tracker.blocks.Range {
		require.Fail(t, "a block is left", key)
	}
}
