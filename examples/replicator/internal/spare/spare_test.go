package spare

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// TestClasses: each buffer holds what was asked for, wastes an eighth of it at most, and goes back to where it came from.
func TestClasses(t *testing.T) {
	for n := 0; n < 4<<20; n += 1 + n/100 {
		pool, size := class(n)
		require.GreaterOrEqual(t, size, n)
		require.LessOrEqual(t, size, n+n/8+1)
		require.Less(t, pool, len(pools))
		again, same := class(size)
		require.Equal(t, pool, again, n)
		require.Equal(t, size, same)
	}
}

func TestTake(t *testing.T) {
	for range 3 {
		b := Take(5000)
		require.Len(t, *b, 5000)
		*b = (*b)[:1]
		Give(b)
	}
}
