package info

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestNUMANodeIsThatOfThePCIFunction(t *testing.T) {
	root := t.TempDir()
	require.NoError(t, os.MkdirAll(filepath.Join(root, "pci/virtio0"), 0o755))
	require.NoError(t, os.WriteFile(filepath.Join(root, "pci/numa_node"), []byte("1\n"), 0o644))
	require.NoError(t, os.Symlink("pci/virtio0", filepath.Join(root, "link")))
	require.Equal(t, 1, numaAt(filepath.Join(root, "pci")))
	require.Equal(t, 1, numaAt(filepath.Join(root, "link")))
	require.Equal(t, -1, numaAt(filepath.Join(root, "absent")))
}
