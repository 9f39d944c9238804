package rma

import (
	"crypto/rand"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

func TestOverlapsAgreesWithAScanOfAllRegions(t *testing.T) {
	memory := make([]byte, 1<<18)
	rapid.Check(t, func(t *rapid.T) {
		draw := func() (from, to int) {
			from = rapid.IntRange(0, len(memory)-1).Draw(t, "from")
			return from, rapid.IntRange(from+1, len(memory)).Draw(t, "to")
		}
		table, want := NewTable(rand.Reader, 0), false
		table.Local(memory)
		from, to := draw()
		for range rapid.IntRange(0, 4).Draw(t, "regions") {
			start, end := draw()
			r, err := table.Register(memory[start:end], RemoteRead)
			require.NoError(t, err)
			if rapid.Bool().Draw(t, "revoked") {
				require.NoError(t, r.Revoke())
			} else {
				want = want || max(from, start) < min(to, end)
			}
		}
		require.Equal(t, want, table.Overlaps(memory[from:to]))
	})
}
