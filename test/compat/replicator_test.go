package compat

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// A fixture holds three data directories as a kill -9 left them. The members' addresses are part of it.
type fixture struct {
	file, net, size string
	more            []string // contents beyond fixtureContents
}

var (
	version1 = fixture{"testdata/replicator-v1.tar.gz", "127.77.30.", "64K", nil}
	// This volume was grown, and then its third member was replaced.
	version2 = fixture{"testdata/replicator-v2.tar.gz", "127.77.32.", "192K", []string{"read -P 0 64k 64k", "read -P 0xf6 128k 64k"}}
)

var fixtureContents = []string{"read -P 0xa1 0 8k", "read -P 0xb2 8k 8k", "read -P 0xc3 16k 4k", "read -P 0xa1 20k 12k",
	"read -P 0 32k 4k", "read -P 0xa1 36k 28160", "read -P 0xd4 65024 512"}

func TestReplicatorOpensVersion1(t *testing.T) {
	isolated(t, programs["replicator"], []*tree{current, last}, func() {
		var now map[string]bool
		require.True(t, t.Run("current", func(t *testing.T) { now = serveFixture(t, current, version1) }))
		t.Run(last.name, func(t *testing.T) {
			gone := slices.DeleteFunc(missing(t, serveFixture(t, last, version1), now), func(series string) bool {
				return listedBreaks(t)[strings.Fields(series)[0]]
			})
			require.Empty(t, gone, "metric types and labels that running nodes no longer export")
		})
	})
}

func TestReplicatorOpensVersion2(t *testing.T) {
	isolated(t, programs["replicator"], []*tree{current}, func() { serveFixture(t, current, version2) })
}

// The trial upgrades a volume under load, and then rolls it back.
func TestReplicatorRollingUpgrade(t *testing.T) {
	const pkg = "./examples/replicator"
	t.Parallel()
	t.Log(run(t, ".", current.build(t, pkg), "trial", "rollback", "--size", "16M", "--old", last.build(t, pkg)))
}

// serveFixture checks the fixture's contents through every node, and returns the metrics that the nodes export.
func serveFixture(t *testing.T, tr *tree, f fixture) map[string]bool {
	binary, dir := tr.build(t, "./examples/replicator"), t.TempDir()
	run(t, ".", "tar", "--no-same-owner", "-xzf", f.file, "-C", dir)
	require.NoError(t, os.WriteFile(filepath.Join(dir, "secret"), []byte("only for this test's nodes"), 0o600))
	nodes := []string{"1", "2", "3"}
	for _, n := range nodes {
		line := fmt.Sprintf("serve --data d%[2]s --volume disk1 --size %[3]s --log-size 8M --secret-file secret "+
			"--rail %[1]s%[2]s:7400 --rail %[1]s1%[2]s:7400 --nbd %[1]s%[2]s:10809 --admin %[1]s%[2]s:7480", f.net, n, f.size)
		for _, other := range nodes {
			if other != n {
				line += " --peer " + f.net + other + ":7400"
			}
		}
		start(t, dir, append([]string{binary}, strings.Fields(line)...)...)
	}
	for _, n := range nodes {
		qemuIO(t, f.net+n, slices.Concat(fixtureContents, f.more)...)
		requireNoDamage(t, binary, filepath.Join(dir, "d"+n))
	}
	qemuIO(t, f.net+"1", "write -P 0xe5 0 4k", "flush")
	metrics := make(map[string]bool)
	for _, n := range nodes {
		qemuIO(t, f.net+n, "read -P 0xe5 0 4k")
		scrape(t, f.net+n+":7480", metrics)
	}
	return metrics
}

// qemuIO retries while the volume is not being served. Wrong data fails at once.
func qemuIO(t *testing.T, node string, commands ...string) {
	args := []string{"qemu-io", "-f", "raw", "nbd://" + node + "/disk1"}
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

// requireNoDamage scrubs a node's copy.
func requireNoDamage(t *testing.T, binary, data string) {
	t.Helper()
	var log strings.Builder
	scrub := command(t.Context(), ".", binary, "scrub", "--data", data)
	scrub.Stderr = &log
	out, err := scrub.Output()
	require.NoError(t, err, "%s", &log)
	require.Empty(t, string(out), "damaged blocks")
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
