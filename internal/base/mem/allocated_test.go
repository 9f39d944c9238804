package mem

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// A slice that has grown has the capacity that the allocator took for it.
func TestAllocatedCoversWhatTheAllocatorTakes(t *testing.T) {
	for n := 1; n < 200<<10; n += 1 + n/100 {
		require.InDelta(t, uint64(cap(slices.Grow([]byte(nil), n))+classStep/2), Allocated(n), classStep/2, "%d bytes", n)
	}
}
