//go:build guest

package endpoint

import (
	"testing"

	"github.com/stretchr/testify/require"

	"railyard/rail/verbs"
	"railyard/rma"
)

// Subregions are what actors.Pool leases. The local ones are used in place. Those that are targets are copied on Soft-RoCE.
func TestGuestLeasesLeavePinnedBytesFlat(t *testing.T) {
	const limit = 256 << 10
	bd, kind := verbsBed(t, 1, verbs.Config{})
	near, far := bd.a.Regions().Local(make([]byte, limit)), bd.b.Regions().Local(make([]byte, limit))
	plain := bd.b.register(t, limit, rma.RemoteRead|rma.RemoteWrite).Key()
	awaitZeroCopy(t, bd, kind, plain, near.Bytes()[:limit/2], near.Bytes()[limit/2:])
	use := func(round int) {
		offset, size := uint64(round%7)<<12, uint64(16+round%5*12)<<10
		local, err := near.Sub(offset, 2*size, rma.RemoteRead)
		require.NoError(t, err)
		target, err := far.Sub(offset, size, rma.RemoteRead|rma.RemoteWrite)
		require.NoError(t, err)
		fill(local.Bytes()[:size], uint64(round)+1)
		roundTrip(t, bd, target.Key(), local.Bytes()[:size], local.Bytes()[size:])
		roundTrip(t, bd, plain, local.Bytes()[:size], local.Bytes()[size:])
		require.NoError(t, local.Revoke())
		require.NoError(t, target.Revoke())
	}
	before, generations, rounds := kind.Stats(), bd.generations(), sized(30, 5000)
	for round := range rounds {
		use(round)
		require.Equal(t, before.PinnedBytes, kind.Stats().PinnedBytes)
		require.Equal(t, before.Registrations, kind.Stats().Registrations)
	}
	t.Logf("%d rounds, %d bytes pinned after each: %+v", rounds, before.PinnedBytes, kind.Stats())
	require.Greater(t, kind.Stats().ZeroCopyBytes, before.ZeroCopyBytes)
	require.Equal(t, generations, bd.generations())
}
