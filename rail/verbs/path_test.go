package verbs

import (
	"fmt"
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

func TestAPathKeepsItsAddressWhenIndicesChange(t *testing.T) {
	table := func(addresses ...string) string {
		const port = "a/ports/1/"
		files := map[string]string{port + "state": "4: ACTIVE", port + "link_layer": "Ethernet"}
		for i := range 2 * len(addresses) {
			files[fmt.Sprint(port, "gids/", i)] = "0000:0000:0000:0000:0000:ffff:" + addresses[i/2]
			files[fmt.Sprint(port, "gid_attrs/types/", i)] = []string{"IB/RoCE v1", roceV2}[i%2]
		}
		return tree(t, files)
	}
	for gid, want := range map[string]int{"": 3, "0": 2, "1": 3, "192.0.2.1": 3} {
		p, err := findPath(table("c000:0201"), "a", 1, rail.Fabric{GID: gid})
		require.NoError(t, err)
		moved, err := p.refresh(table("c000:0207", "c000:0201"))
		require.NoError(t, err)
		require.Equal(t, want, moved.port.GIDIndex, gid)
		_, err = p.refresh(table("c000:0207"))
		require.ErrorIs(t, err, ErrNoGID)
	}
}
