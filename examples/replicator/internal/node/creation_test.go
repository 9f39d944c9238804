package node

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/internal/support/testenv"
)

// joinPeers makes one peer of the other two nodes' names.
func (x *trio) joinPeers(i int) {
	x.configs[i].Peers = []string{strings.Join(x.configs[i].Peers, ", ")}
}

func (x *trio) refused(i int) error {
	cfg := x.configs[i]
	cfg.New = true
	_, err := Start(cfg)
	require.ErrorIs(x.t, err, ErrConfig)
	return err
}

func TestPeersWithoutBracketsCreateNoVolume(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	testenv.ParallelUnlessRaced(t)
	x := configureTrio(t)
	right := [][]string{x.configs[0].Peers, x.configs[1].Peers}
	x.joinPeers(0)
	x.joinPeers(1)
	x.start(0, true) // it cannot know yet
	err := x.refused(1)
	require.ErrorContains(t, err, "`peers: ["+strings.Join(right[1], ", ")+"]`")
	require.ErrorContains(t, err, "`--peer "+strings.Join(right[1], " --peer ")+"`")
	select {
	case err := <-x.nodes[0].Failed():
		require.ErrorIs(t, err, ErrConfig)
	case <-time.After(limit):
		require.FailNow(t, "the first node goes on")
	}
	require.Empty(t, x.nodes[0].Status().VolumeID)
	x.close(0)

	x.configs[0].Peers, x.configs[1].Peers = right[0], right[1]
	x.start(0, true)
	x.start(1, true)
	peers := x.configs[2].Peers
	x.joinPeers(2)
	require.ErrorContains(t, x.refused(2), peers[1]+" belongs to the node "+peers[1])
	x.configs[2].Peers = []string{peers[0] + "," + x.configs[2].Rails[1], peers[1]}
	require.ErrorContains(t, x.refused(2), "belongs to the node "+x.configs[2].Rails[0])
	x.configs[2].Peers = peers
	x.start(2, true)
	x.primary(3)
}

func TestPeerWithTwoNICs(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	testenv.ParallelUnlessRaced(t)
	x := configureTrio(t)
	for i := range 2 {
		x.configs[i].Peers = []string{strings.Join(x.configs[1-i].Rails, ",")}
		x.start(i, true)
	}
	x.primary(2)

	// An existing volume starts even with a wrong address.
	x.close(0)
	x.configs[0].Peers = []string{x.configs[1].Rails[0] + ", " + x.configs[2].Rails[0]}
	x.start(0, false)
	x.primary(2)
}

func TestDataInTheHomeDirectory(t *testing.T) {
	home := t.TempDir()
	t.Setenv("HOME", home)
	t.Chdir(t.TempDir())
	require.NoError(t, os.WriteFile(filepath.Join(home, "secret"), []byte("key"), 0o600))
	x := configureTrio(t, func(c *Config) { c.Data, c.SecretFile, c.NBD = "~/disk1", "$HOME/secret", []string{"unix:~/nbd"} })
	x.start(0, true)
	require.FileExists(t, filepath.Join(home, "nbd"))
	x.close(0)
	require.FileExists(t, filepath.Join(home, "disk1/image"))
	require.NoDirExists(t, "~")

	// A volume in a directory with that literal name stays there.
	require.NoError(t, os.Mkdir("~", 0o700))
	require.NoError(t, os.Rename(filepath.Join(home, "disk1"), "~/disk1"))
	x.start(0, false)
	require.NoDirExists(t, filepath.Join(home, "disk1"))
}

func TestUnreadableAddressCacheIsKept(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	testenv.ParallelUnlessRaced(t)
	x := newTrio(t)
	x.primary(3)
	x.close(0)
	path := filepath.Join(x.configs[0].Data, addressFile)
	require.NoError(t, os.Remove(path))
	require.NoError(t, os.Symlink(addressFile, path)) // not even root can read that
	x.start(0, false)
	x.primary(3)
	x.close(0) // which saves the addresses
	target, err := os.Readlink(path)
	require.NoError(t, err)
	require.Equal(t, addressFile, target)
}
