package rma

import (
	"crypto/rand"
	"io"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"railyard/internal/base/mem"
)

func TestCoveringAgreesWithALinearSearch(t *testing.T) {
	memory := make([]byte, 1<<17)
	rapid.Check(t, func(t *rapid.T) {
		part := func(least int) []byte {
			at := rapid.IntRange(0, len(memory)-least).Draw(t, "at")
			return memory[at:rapid.IntRange(at+least, len(memory)).Draw(t, "end")]
		}
		table := NewTable(rand.Reader, 0)
		var live []*Region
		for range 20 {
			r, err := table.Register(part(minIndexed), RemoteRead)
			require.NoError(t, err)
			live = append(live, r, table.Local(part(minIndexed)))
			i := rapid.IntRange(0, len(live)-1).Draw(t, "revoked")
			require.NoError(t, live[i].Revoke())
			live = slices.Delete(live, i, i+1)

			buf := part(1)
			covers := func(r *Region) bool { return r != nil && !r.Revoked() && mem.Of(r.buf).Contains(mem.Of(buf)) }
			overlaps := func(r *Region) bool { return !r.key.IsZero() && mem.Of(r.buf).Overlaps(mem.Of(buf)) }
			require.Equal(t, slices.ContainsFunc(live, covers), covers(table.Covering(buf)))
			require.Equal(t, slices.ContainsFunc(live, overlaps), table.Overlaps(buf))
		}
		for _, r := range live {
			require.NoError(t, r.Revoke())
		}
		require.Empty(t, table.index.blocks)
	})
}

func TestRevokeReportsAFailedRelease(t *testing.T) {
	table := NewTable(rand.Reader, 0)
	for range 2 {
		r, err := table.Register(make([]byte, 8), RemoteWrite)
		require.NoError(t, err)
		_, err = r.Map(func([]byte) (func(), error) { return func() { r.ReleaseFailed(io.EOF) }, nil })
		require.NoError(t, err)
	}
	require.ErrorIs(t, table.Close(), ErrStillMapped)
	require.Zero(t, table.Live(), "one failure does not keep the others registered")
}
