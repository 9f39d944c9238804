package control

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSpareSocketAnswersOnlyIfTheDirectoryFails(t *testing.T) {
	data := filepath.Join(t.TempDir(), "data")
	require.NoError(t, os.Mkdir(data, 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(data, "lock"), nil, 0o600))
	spares, err := ListenSpare(t.Context(), data)
	require.NoError(t, err)
	for _, l := range spares {
		defer l.Close()
	}
	reach := func() {
		t.Helper()
		c, err := dialEither(t.Context(), data)
		require.NoError(t, err)
		defer c.Close()
		accepted, err := spares[0].Accept()
		require.NoError(t, err)
		require.NoError(t, accepted.Close())
	}
	_, err = dialEither(t.Context(), data)
	require.ErrorIs(t, err, os.ErrNotExist, "the directory works, and has no running node")

	require.NoError(t, os.RemoveAll(data))
	reach()
	require.NoError(t, os.Symlink(data, data)) // every access fails
	reach()
}
