//go:build guest

package endpoint

import (
	"testing"

	"github.com/stretchr/testify/require"

	"railyard/rail/verbs"
	"railyard/rma"
)

// Subregions are what actors.Pool leases. Both ends use one here: as the put's source and the get's destination, and as their target.
func TestGuestLeasesLeavePinnedBytesFlat(t *testing.T) {
	const limit = 256 << 10
	bd, kind := verbsBed(t, 1, verbs.Config{})
	near, far := bd.a.Regions().Local(make([]byte, limit)), bd.b.Regions().Local(make([]byte, limit))
	use := func(round int) {
		offset, size := uint64(round%7)<<12, uint64(16+round%5*12)<<10
		local, err := near.Sub(offset, 2*size, rma.RemoteRead)
		require.NoError(t, err)
		target, err := far.Sub(offset, size, rma.RemoteRead|rma.RemoteWrite)
		require.NoError(t, err)
		fill(local.Bytes()[:size], uint64(round)+1)
		roundTrip(t, bd, target.Key(), local.Bytes()[:size], local.Bytes()[size:])
		require.NoError(t, local.Revoke())
		require.NoError(t, target.Revoke())
	}
	eventually(t, "the local pool is used in place", func() (bool, any) {
		use(0)
		return kind.Stats().ZeroCopyBytes > 0, kind.Stats()
	})
	before, generations, rounds := kind.Stats(), bd.generations(), sized(30, 5000)
	for round := range rounds {
		use(round)
		require.Equal(t, before.PinnedBytes, kind.Stats().PinnedBytes)
		require.EqualValues(t, 1, kind.Stats().Registrations)
	}
	t.Logf("%d rounds, %d bytes pinned after each: %+v", rounds, before.PinnedBytes, kind.Stats())
	require.Equal(t, generations, bd.generations())
	require.NoError(t, near.Revoke())
}
