package compat

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// The fixture holds three data directories that the first release left behind at a kill -9. The members' addresses are part of it, so a
// machine runs one such test at a time.
const fixtureNet = "127.77.30."

var fixtureContents = []string{"read -P 0xa1 0 8k", "read -P 0xb2 8k 8k", "read -P 0xc3 16k 4k", "read -P 0xa1 20k 12k",
	"read -P 0 32k 4k", "read -P 0xa1 36k 28160", "read -P 0xd4 65024 512"}

func TestReplicatorOpensVersion1(t *testing.T) {
	t.Parallel()
	var old, now map[string]bool
	t.Run("released", func(t *testing.T) { old = serveFixture(t, released) })
	t.Run("current", func(t *testing.T) { now = serveFixture(t, current) })
	require.Empty(t, missing(t, old, now), "metric types and labels that running nodes no longer export")
}

// serveFixture checks the fixture's contents through every node, and returns the metrics that the nodes export.
func serveFixture(t *testing.T, tr *tree) map[string]bool {
	binary, dir := tr.build(t, "./examples/replicator"), t.TempDir()
	run(t, ".", "tar", "--no-same-owner", "-xzf", "testdata/replicator-v1.tar.gz", "-C", dir)
	require.NoError(t, os.WriteFile(filepath.Join(dir, "secret"), []byte("only for this test's nodes"), 0o600))
	nodes := []string{"1", "2", "3"}
	for _, n := range nodes {
		line := fmt.Sprintf("serve --data d%[2]s --volume disk1 --size 64K --log-size 8M --secret-file secret "+
			"--rail %[1]s%[2]s:7400 --rail %[1]s1%[2]s:7400 --nbd %[1]s%[2]s:10809 --admin %[1]s%[2]s:7480", fixtureNet, n)
		for _, other := range nodes {
			if other != n {
				line += " --peer " + fixtureNet + other + ":7400"
			}
		}
		start(t, dir, append([]string{binary}, strings.Fields(line)...)...)
	}
	for _, n := range nodes {
		qemuIO(t, n, fixtureContents...)
		require.Empty(t, run(t, dir, "sh", "-c", `"$0" scrub --data "$1" 2>/dev/null`, binary, "d"+n), "damaged blocks")
	}
	qemuIO(t, "1", "write -P 0xe5 0 4k", "flush")
	metrics := make(map[string]bool)
	for _, n := range nodes {
		qemuIO(t, n, "read -P 0xe5 0 4k")
		scrape(t, fixtureNet+n+":7480", metrics)
	}
	return metrics
}

// qemuIO retries while the volume is not being served. Wrong data fails at once.
func qemuIO(t *testing.T, node string, commands ...string) {
	args := []string{"qemu-io", "-f", "raw", "nbd://" + fixtureNet + node + "/disk1"}
	for _, c := range commands {
		args = append(args, "-c", c)
	}
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		ctx, cancel := context.WithTimeout(t.Context(), patience/4)
		defer cancel()
		out, err := command(ctx, ".", args...).CombinedOutput()
		if assert.NotContains(t, string(out), "Pattern verification failed", "node %s", node) {
			assert.NoError(c, err, "%s", out)
		}
	}, patience, 200*time.Millisecond)
}

var (
	metricLine  = regexp.MustCompile(`^(# TYPE )?((?:railyard|replicator)_\w+)(.*)`)
	metricLabel = regexp.MustCompile(`[{,](\w+)="`)
	// afterFailover matches series that exist only once a rail has failed.
	afterFailover = regexp.MustCompile(`^railyard_(failover|rerouted)_`)
)

func scrape(t *testing.T, address string, into map[string]bool) {
	response, err := http.Get("http://" + address + "/metrics")
	require.NoError(t, err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	require.NoError(t, err)
	for line := range strings.Lines(string(text)) {
		switch m := metricLine.FindStringSubmatch(line); {
		case m == nil || afterFailover.MatchString(m[2]):
		case m[1] != "":
			into[m[2]+m[3]] = true
		default:
			for _, label := range metricLabel.FindAllStringSubmatch(m[3], -1) {
				into[m[2]+" label "+label[1]] = true
			}
		}
	}
}
