package cli

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/internal/support/testenv"
	"railyard/rail"
	"railyard/snapshot"
)

// applicationNode starts a node without actors, and returns its address.
func applicationNode(t *testing.T, secret []byte) string {
	system := actors.NewSystem()
	t.Cleanup(system.Shutdown)
	node, err := actors.Start(system, actors.Config{Rails: []rail.Binding{rail.TCP("127.0.0.1:0")}, Secret: secret})
	require.NoError(t, err)
	t.Cleanup(func() { assert.NoError(t, node.Shutdown(context.Background())) })
	return node.Address()
}

func TestAMismatchOfSecretsNamesTheFlagFirst(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	file := filepath.Join(t.TempDir(), "secret")
	require.NoError(t, os.WriteFile(file, []byte("another key"), 0o600))
	guarded, open := applicationNode(t, []byte("a key")), applicationNode(t, nil)
	var all sync.WaitGroup // each command waits for its whole time limit
	for _, command := range [][]string{{"check"}, {"perf", "put-bw", "--to"}} {
		for _, c := range []struct {
			args []string
			want string
		}{
			{[]string{guarded}, "requires a secret"},
			{[]string{guarded, "--secret-file", file}, "not the node's"},
			{[]string{open, "--secret-file", file}, "omit the flag"},
		} {
			all.Go(func() {
				args := slices.Concat(command, c.args, []string{"--rail", "127.0.0.1"})
				code, _, errOut := tool(t.Context(), args...)
				assert.Equal(t, codeFailed, code, args)
				assert.Regexp(t, `^.{0,70}--secret-file`, errOut, args)
				assert.Contains(t, errOut, c.want, args)
				assert.NotContains(t, errOut, "perf serve", args)
			})
		}
	}
	all.Wait()
}

func TestPerfAtAnApplicationSaysWhatToRun(t *testing.T) {
	code, _, errOut := tool(t.Context(), "perf", "put-bw", "--rail", "127.0.0.1", "--to", applicationNode(t, nil))
	assert.Equal(t, codeFailed, code)
	assert.Contains(t, errOut, "is not a perf target: run `railyard perf serve`")
}

func TestAdminCommandsAtARailNameTheRightPort(t *testing.T) {
	address := applicationNode(t, nil)
	for _, args := range [][]string{{"top", address, "--once"}, {"top", address, "--once", "--json"}, {"drain", address, "eth0"}} {
		code, _, errOut := tool(t.Context(), args...)
		assert.Equal(t, codeFailed, code)
		assert.Contains(t, errOut, "Config.Admin or --admin, not a rail's")
		assert.NotContains(t, errOut, `\x`)
	}
}

func TestTopIntoAFileKeepsCausesAndTellsPeersApart(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	long := strings.Repeat("a long cause, ", 20)
	state := snapshot.Node{Failovers: []snapshot.Failover{{Peer: "b:2", Cause: long + "of a failover"}}}
	for _, peer := range []string{"b:1", "b:2"} {
		state.Endpoints = append(state.Endpoints, snapshot.Endpoint{Peer: peer, Name: "worker-of-the-cluster",
			Rails: []snapshot.Rail{{State: rail.Down, Reason: long + "of a rail"}}})
	}
	page := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		assert.NoError(t, json.NewEncoder(w).Encode(&state))
	}))
	defer page.Close()
	code, out, errOut := tool(t.Context(), "top", "--once", page.URL)
	require.Zero(t, code, errOut)
	assert.Regexp(t, `(?m)^worker\S+@b:1 .*of a rail$`, out)
	assert.Regexp(t, `(?m)^worker\S+@b:2 .*of a rail$`, out)
	assert.Regexp(t, `(?m)rail 0 to worker\S+@b:2: .*of a failover$`, out)
}
