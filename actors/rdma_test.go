package actors

import (
	"crypto/tls"
	"testing"

	"github.com/stretchr/testify/require"

	"railyard/rail"
	"railyard/rail/railtest"
	"railyard/rma"
)

func TestAFallbackToTheStreamIsCounted(t *testing.T) {
	network, ctx := railtest.NewNetwork(railtest.WithNIC(railtest.NIC{VirtualAddresses: true})), testContext(t)
	a, b := node(t, onPipe(network, "a:1")), node(t, onPipe(network, "b:1"))
	e, err := a.Connect(ctx, b.Address())
	require.NoError(t, err)
	memory := make([]byte, 8<<10)
	for round := range 2 { // such a NIC cannot expose the same memory twice
		region, err := b.Register(memory, rma.RemoteWrite)
		require.NoError(t, err)
		require.NoError(t, e.Put(ctx, region.Key(), 0, make([]byte, len(memory))))
		require.NoError(t, region.Revoke())
		require.EqualValues(t, round*len(memory), a.Snapshot().RDMA.FallbackBytes)
	}
}

func TestDiscoveredPortsJoinTheNamedRails(t *testing.T) {
	found, named := []rail.Binding{rail.Verbs("a", 1), rail.Verbs("b", 1)}, rail.Verbs("a", 1, rail.WiredAt(7400))
	require.Equal(t, []rail.Binding{named, found[1]}, withDiscovered([]rail.Binding{named}, found))
	all := withDiscovered(nil, found)
	require.NoError(t, rail.ValidateBindings(all))
	require.True(t, all[0].Wildcard())
	require.Empty(t, withDiscovered(nil, nil))

	for _, c := range []Config{
		{RDMA: RDMAConfig{Fabric: rail.Fabric{DSCP: 26}}},
		{RDMA: RDMAConfig{Discover: true, Fabric: rail.Fabric{DSCP: 64}}},
		{RDMA: RDMAConfig{Discover: true}, TLS: &tls.Config{}},
	} {
		require.ErrorIs(t, c.checkDiscovery(), ErrConfig)
	}
}
