package verbs

import (
	"testing"

	"github.com/stretchr/testify/require"

	"railyard/rail"
)

func TestPathsSelectGIDsAndPartitions(t *testing.T) {
	const port, mapped = "a/ports/1/", "0000:0000:0000:0000:0000:ffff:"
	root := tree(t, map[string]string{
		"a/node_type": "1: CA", port + "state": "4: ACTIVE", port + "link_layer": "Ethernet",
		port + "gids/3": mapped + "0a00:0001", port + "gid_attrs/types/3": "RoCE v2",
		port + "gids/4": mapped + "0a07:0001", port + "gid_attrs/types/4": "IB/RoCE v1",
		port + "gids/5": mapped + "0a07:0001", port + "gid_attrs/types/5": "RoCE v2",
		port + "pkeys/0": "0xffff", port + "pkeys/1": "0x0002", port + "pkeys/2": "0x8002", port + "pkeys/3": "0x0003",
		"efa_0/node_type": "7: unspecified", "efa_0/ports/1/state": "4: ACTIVE", "efa_0/ports/1/link_layer": "Unknown",
	})
	for fabric, want := range map[rail.Fabric][2]int{{}: {3, 0}, {GID: "4", PKey: 2}: {4, 2}, {GID: "10.7.0.1", PKey: 0x8003}: {5, 3}} {
		p, err := findPath(root, "a", 1, fabric)
		require.NoError(t, err)
		require.Equal(t, want, [2]int{p.port.GIDIndex, int(p.pkeyIndex)})
	}
	for fabric, want := range map[rail.Fabric]error{{GID: "6"}: ErrNoGID, {GID: "10.8.0.1"}: ErrNoGID, {PKey: 4}: ErrNoPKey} {
		_, err := findPath(root, "a", 1, fabric)
		require.ErrorIs(t, err, want)
	}
	vlan, err := pathAt(root, "10.7.0.1:7400", rail.Fabric{})
	require.NoError(t, err)
	require.Equal(t, 5, vlan.port.GIDIndex)
	_, err = findPath(root, "efa_0", 1, rail.Fabric{})
	require.ErrorIs(t, err, ErrNoRC)
}
