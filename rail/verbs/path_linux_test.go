package verbs

import (
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/rail"
)

// Reading a port's state is a firmware command. A pipe without a writer blocks like a hung device.
func TestFindingAPortDoesNotQueryOtherDevices(t *testing.T) {
	const hung, healthy, mapped = "a/ports/1/", "b/ports/1/", "0000:0000:0000:0000:0000:ffff:"
	root := tree(t, map[string]string{
		hung + "link_layer": "Ethernet", hung + "gids/0": mapped + "c000:0201", hung + "gid_attrs/types/0": "RoCE v2",
		healthy + "link_layer": "Ethernet", healthy + "state": "4: ACTIVE",
		healthy + "gids/0": mapped + "c000:0202", healthy + "gid_attrs/types/0": "RoCE v2",
		healthy + "gids/1": mapped + "c000:0203", healthy + "gid_attrs/types/1": "RoCE v2",
	})
	require.NoError(t, syscall.Mkfifo(filepath.Join(root, hung, "state"), 0o600))
	for _, address := range []string{"192.0.2.2", "192.0.2.3"} {
		found := make(chan error, 1)
		go func() {
			_, err := pathAt(root, address, rail.Fabric{})
			found <- err
		}()
		select {
		case err := <-found:
			require.NoError(t, err)
		case <-time.After(time.Minute):
			t.Fatal("the search read the state of another device")
		}
	}
}

// Loopback stands for the IPoIB interface of the first port. The second has none.
func TestInfiniBandPortsHaveTheAddressesOfIPoIB(t *testing.T) {
	root := tree(t, map[string]string{
		"a/ports/1/link_layer": "InfiniBand", "a/ports/1/state": "4: ACTIVE", "a/device/net/lo/dev_port": "0",
		"a/ports/2/link_layer": "InfiniBand", "a/ports/2/state": "4: ACTIVE",
	})
	p, err := findPath(root, "a", 1, rail.Fabric{})
	require.NoError(t, err)
	p, err = p.refresh(root)
	require.NoError(t, err)
	require.True(t, p.source.IsLoopback())
	tables := portTables{root}
	require.Equal(t, p.source, tables.Default(rail.Verbs("a", 1)))
	require.True(t, tables.Has(rail.Verbs("a", 1), p.source))

	require.False(t, tables.Default(rail.Verbs("a", 2)).IsValid())
	_, err = findPath(root, "a", 2, rail.Fabric{})
	require.ErrorIs(t, err, ErrNoIPoIB)
}
