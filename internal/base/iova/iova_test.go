package iova

import (
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

func TestRangesAreDisjointAndKeepPageOffsets(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var s Space
		var end uint64
		for range 20 {
			virtual, size := rapid.Uint64Max(1<<47).Draw(t, "virtual"), rapid.Uint64Range(1, 1<<40).Draw(t, "size")
			start, err := s.Take(virtual, size)
			require.NoError(t, err)
			require.GreaterOrEqual(t, start, end)
			for _, page := range []uint64{4 << 10, 16 << 10, 64 << 10, 2 << 20, 512 << 20, 1 << 30} {
				if page <= max(size, 64<<10) {
					require.Equal(t, virtual%page, start%page)
				}
			}
			end = start + size
		}
	})
}

func TestTheSpaceDoesNotWrap(t *testing.T) {
	var s Space
	_, err := s.Take(0, 1<<62)
	require.NoError(t, err)
	_, err = s.Take(0, 1<<62)
	require.ErrorIs(t, err, ErrExhausted)
}
