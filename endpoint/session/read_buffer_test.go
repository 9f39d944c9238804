package session

import (
	"testing"

	"github.com/stretchr/testify/require"

	"railyard/internal/base/mem"
	"railyard/internal/support/testenv"
)

// During each read, another connection uses the pool. The sizes take the usual buffer, the large one, and the way back.
func TestGenerationKeepsAReadBufferOnlyForUnparsedBytes(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	for _, readSize := range []int{7, 1000, readBufferSize, 3 * readBufferSize} {
		const puts, size = 500, 1000
		p, region := newPairWithRegion(t, puts*size, Terms{})
		data, buf := pattern(1, puts*size), &p.g[1].buf
		for i := range puts {
			p.start(&Op{Kind: Put, Offset: uint64(i * size), Data: data[i*size:][:size]}, region)
		}
		p.cut = func(n int) int {
			other := mem.Borrow()
			defer other.Return()
			clear(other[:size])
			return min(n, readSize)
		}
		p.settle()
		require.Equal(t, readBuffer{filled: buf.filled}, *buf)
		landed, _ := region.Slice(0, puts*size)
		require.Equal(t, data, landed)
	}
}
