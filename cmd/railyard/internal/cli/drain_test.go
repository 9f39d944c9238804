package cli

import (
	"bytes"
	"context"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/internal/support/testenv"
)

func TestDrainThroughTheAdminPage(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	const token = "0123456789abcdef"
	level := zap.NewAtomicLevel()
	c := actorstest.New(t, 2, actorstest.Configure(func(_ int, c *actors.Config) {
		c.Admin, c.AdminToken, c.LogLevel = "127.0.0.1:0", token, &level
		c.Health.Floor, c.Health.Unmeasured, c.Health.Ceiling = time.Minute, time.Minute, time.Minute
	}))
	node, first, second := c.Node(0), c.Address(0, 0), c.Address(0, 1)
	peer, err := node.Connect(context.Background(), c.Node(1).Address())
	require.NoError(t, err)
	require.Eventually(t, func() bool { return peer.IndependentPaths() == 2 }, time.Minute, time.Millisecond)
	file := filepath.Join(t.TempDir(), "token")
	require.NoError(t, os.WriteFile(file, []byte(token+"\n"), 0o600))
	page := node.AdminURL()
	try := func(want int, text, command string, args ...string) {
		t.Helper()
		var out bytes.Buffer
		require.Equal(t, want, run(t.Context(), append([]string{command, page, "--token-file", file}, args...), streams{out: &out, err: &out}), "%s", &out)
		require.Contains(t, out.String(), text)
	}
	status := func(method, route, form, site string) int {
		r, err := http.NewRequestWithContext(t.Context(), method, page+route, strings.NewReader(form))
		require.NoError(t, err)
		r.Close = true
		r.Header = http.Header{"Authorization": {"Bearer " + token}, "Sec-Fetch-Site": {site}, "Content-Type": {"application/x-www-form-urlencoded"}}
		answer, err := http.DefaultClient.Do(r)
		require.NoError(t, err)
		require.NoError(t, answer.Body.Close())
		return answer.StatusCode
	}

	wrong := filepath.Join(t.TempDir(), "wrong")
	require.NoError(t, os.WriteFile(wrong, []byte("another token\n"), 0o600))
	for command, argument := range map[string]string{"drain": first, "top": "--once"} {
		try(codeFailed, `requires a token, but --token-file "/dev/null" is empty`, command, argument, "--token-file", os.DevNull)
		try(codeFailed, `wrong" is not the node's`, command, argument, "--token-file", wrong)
	}
	require.Equal(t, http.StatusForbidden, status(http.MethodPost, "api/drain", "nic="+first, "cross-site"))
	require.Equal(t, http.StatusMethodNotAllowed, status(http.MethodGet, "api/drain?nic="+first, "", "same-origin"))
	require.Equal(t, http.StatusBadRequest, status(http.MethodPost, "api/drain", "force=perhaps&nic="+first, "same-origin"))
	require.Equal(t, 2, peer.IndependentPaths())
	require.Equal(t, http.StatusOK, status(http.MethodPut, "log", "level=debug", "same-origin"))
	require.Equal(t, zap.DebugLevel, level.Level())

	try(codeFailed, second, "drain", "eth9")
	try(codeUsage, "--force", "drain", first, "--undo", "--force")
	try(codeWell, "can be unplugged", "drain", first)
	try(codeWell, " drained ", "top", "--once")
	try(codeFailed, "--force", "drain", second)
	require.Equal(t, 1, peer.IndependentPaths())
	try(codeWell, "can be unplugged", "drain", second, "--force")
	require.Zero(t, peer.IndependentPaths())
	try(codeWell, "back in service", "drain", first, "--undo")
	require.Eventually(t, func() bool { return peer.IndependentPaths() == 1 }, time.Minute, time.Millisecond) // it may reconnect

	other := httptest.NewServer(http.NotFoundHandler())
	defer other.Close()
	page = other.URL
	try(codeFailed, "does not support draining", "drain", first)
}
