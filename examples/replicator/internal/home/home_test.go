package home

import (
	"os"
	"os/user"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestData(t *testing.T) {
	t.Setenv("HOME", "/home/a")
	t.Chdir(t.TempDir())
	me, err := user.Current()
	require.NoError(t, err)
	require.NoError(t, os.MkdirAll("~/empty", 0o700))
	require.NoError(t, os.MkdirAll("~/used", 0o700))
	require.NoError(t, os.WriteFile("~/used/log", nil, 0o600))
	for path, want := range map[string]string{
		"": "", "d": "d", "/d/~": "/d/~", "./~/d": "./~/d", "$HOMES/d": "$HOMES/d", "~no-such-user/d": "~no-such-user/d",
		"~": "/home/a", "~/d": "/home/a/d", "$HOME/d": "/home/a/d", "${HOME}/d": "/home/a/d",
		"~" + me.Username + "/d": filepath.Join(me.HomeDir, "d"), "~/empty": "/home/a/empty", "~/used": "~/used",
	} {
		got, err := Data(path)
		require.NoError(t, err, path)
		assert.Equal(t, want, got, path)
	}
	t.Setenv("HOME", "")
	_, err = Data("~/d")
	require.ErrorContains(t, err, "absolute path")
}
