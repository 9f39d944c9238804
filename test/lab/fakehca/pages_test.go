//go:build fakehca

package fakehca

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPinnedMemoryCountsInPages(t *testing.T) {
	page := os.Getpagesize()
	memory := untouched(t, 4*mib)
	p := connect(t, steady, 1)
	pinned := func() uint64 { return p.b.Snapshot().RDMA.PinnedBytes }
	p.awaitWrites(p.b.register(t, memory[:mib], readWrite).Key(), make([]byte, mib), 1)
	before := pinned()
	region := p.b.register(t, memory[2*mib-1:3*mib+1], readWrite)
	p.awaitWrites(region.Key(), make([]byte, mib), 1)
	require.EqualValues(t, mib+2*page, pinned()-before)
	require.NoError(t, region.Revoke())
	require.Equal(t, before, pinned())
}
