package compat

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/internal/support/certs"
)

// Three processes go from the last release to this tree and back, one at a time, while they call each other. Their addresses are beyond
// loopback, in a namespace of their own.
func TestUpgradeAndRollbackFailNoCall(t *testing.T) {
	t.Parallel()
	source := filepath.Join(current.dir, "test/compat/testdata/rolling/rolling.go")
	const long, short = "=the same for old and new", "=short"
	unchanged := func(settings string) []round { return []round{{last, settings}, {current, settings}, {last, settings}} }
	for name, rounds := range map[string][]round{
		"secret": unchanged("secret" + long), "tls": unchanged("tls"), "insecure": unchanged("insecure"),
		"cluster": unchanged("cluster,secret" + long),
		"longer-secret": {{last, "secret" + short}, {last, "secret" + short + ",accept" + long}, {current, "secret" + long + ",accept" + short},
			{current, "secret" + long}, {last, "secret" + long + ",accept" + short}, {last, "secret" + short + ",accept" + long}},
		"first-secret": {{last, "insecure"}, {current, "insecure,accept" + long}, {current, "secret" + long}, {last, "secret" + long},
			{current, "secret" + long}, {current, "insecure,accept" + long}, {last, "insecure"}},
		"cluster-first-secret": {{last, "cluster,insecure"}, {current, "cluster,insecure,accept" + long}, {current, "cluster,secret" + long},
			{last, "cluster,secret" + long}},
		"tls-first-secret": {{last, "tls"}, {current, "tls,accept" + long}, {current, "tls,secret" + long}, {last, "tls,secret" + long}},
	} {
		t.Run(name, func(t *testing.T) {
			isolated(t, source, []*tree{current, last}, func() {
				r := newRollout(t, source, rounds[0])
				if strings.HasPrefix(rounds[0].settings, "cluster") {
					r.checkSubscribers(0)
				}
				for _, to := range rounds[1:] {
					for i := range r.nodes {
						r.replace(i, to)
						if strings.HasPrefix(to.settings, "cluster") {
							r.checkSubscribers(i)
						}
					}
				}
				for i := range r.nodes {
					r.stopLoad(i)
				}
				t.Log(r.answered, "calls and publications, of which", r.repeated, "crossed a shutdown and were repeated")
			})
		})
	}
}

// round is what all nodes run once each has been restarted.
type round struct {
	tree     *tree
	settings string // of testdata/rolling
}

// rollout is three processes of testdata/rolling under load.
type rollout struct {
	t                         *testing.T
	source, dir               string
	addresses                 []string
	nodes                     [3]*process
	answered, repeated, steps int
}

func newRollout(t *testing.T, source string, first round) *rollout {
	r := &rollout{t: t, source: source, dir: t.TempDir()}
	hosts := []string{"192.0.2.11", "192.0.2.52", "192.0.2.93"} // similar addresses get uneven shares of the grains
	for _, host := range hosts {
		run(t, ".", "ip", "address", "add", host, "dev", "lo")
		r.addresses = append(r.addresses, host+":7400")
	}
	authority, err := certs.New("old and new")
	require.NoError(t, err)
	leaf, err := authority.Issue(certs.Request{Names: hosts})
	require.NoError(t, err)
	for name, text := range map[string][]byte{"node.pem": leaf.CertPEM, "node.key": leaf.Key, "ca.pem": authority.PEM()} {
		require.NoError(t, os.WriteFile(filepath.Join(r.dir, name), text, 0o600))
	}
	for i := range r.nodes {
		r.start(i, first)
	}
	r.askAll("ready")
	r.askAll("load")
	r.askAll("progress")
	return r
}

func (r *rollout) start(i int, as round) {
	r.nodes[i] = start(r.t, r.dir, append([]string{as.tree.build(r.t, r.source), as.settings, r.addresses[i]}, r.addresses...)...)
}

func (r *rollout) askAll(command string) {
	for _, p := range r.nodes {
		p.ask(command)
	}
}

func (r *rollout) stopLoad(i int) {
	got := countsOf(r.nodes[i], "stop")
	assert.Zero(r.t, got["failed"], "failed calls of node %d after step %d", i, r.steps)
	r.answered += got["answered"]
	r.repeated += got["repeated"]
}

// replace restarts a node with another tree's program or other settings, while the others go on calling it.
func (r *rollout) replace(i int, to round) {
	r.stopLoad(i)
	require.Equal(r.t, "stopped", r.nodes[i].ask("exit"))
	require.NoError(r.t, r.nodes[i].wait())
	r.start(i, to)
	r.nodes[i].ask("ready")
	r.nodes[i].ask("load")
	r.askAll("progress")
	r.steps++
}

// checkSubscribers has a node subscribe more grains. It expects each member's publications at each actor, and at the grains of all steps.
func (r *rollout) checkSubscribers(node int) {
	r.nodes[node].ask(fmt.Sprint("subscribe ", r.steps))
	for from, publisher := range r.nodes {
		text := fmt.Sprintf("step %d from %d", r.steps, from)
		publisher.ask("publish " + text)
		for _, subscriber := range r.nodes {
			subscriber.ask("await " + text)
		}
		for set := range r.steps + 1 {
			publisher.ask(fmt.Sprint("ask ", set, " ", text))
		}
	}
}
