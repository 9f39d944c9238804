package compat

import (
	"fmt"
	"os"
	"path/filepath"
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
	for _, mode := range []string{"secret", "tls", "insecure", "cluster"} {
		t.Run(mode, func(t *testing.T) {
			isolated(t, source, []*tree{current, last}, func() {
				r := newRollout(t, mode, source)
				for _, to := range []*tree{current, last} {
					for i := range r.nodes {
						r.replace(i, to)
						r.checkSubscribers()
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

// rollout is three processes of testdata/rolling under load.
type rollout struct {
	t                         *testing.T
	mode, source, dir         string
	addresses                 []string
	nodes                     [3]*process
	trees                     [3]*tree
	answered, repeated, steps int
}

func newRollout(t *testing.T, mode, source string) *rollout {
	r := &rollout{t: t, mode: mode, source: source, dir: t.TempDir()}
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
		r.start(i, last)
	}
	r.askAll("ready")
	r.askAll("load")
	r.askAll("progress")
	return r
}

func (r *rollout) start(i int, tr *tree) {
	r.trees[i] = tr
	r.nodes[i] = start(r.t, r.dir, append([]string{tr.build(r.t, r.source), r.mode, r.addresses[i]}, r.addresses...)...)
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

// replace restarts a node with another tree's program, while the others go on calling it.
func (r *rollout) replace(i int, to *tree) {
	r.stopLoad(i)
	require.Equal(r.t, "stopped", r.nodes[i].ask("exit"))
	require.NoError(r.t, r.nodes[i].wait())
	r.start(i, to)
	r.nodes[i].ask("ready")
	r.nodes[i].ask("load")
	r.askAll("progress")
	r.steps++
}

// checkSubscribers expects each member's publications at each subscriber of this tree. Those of v0.12.0 do not survive a topic's move.
func (r *rollout) checkSubscribers() {
	if r.mode != "cluster" {
		return
	}
	for from, publisher := range r.nodes {
		text := fmt.Sprintf("step %d from %d", r.steps, from)
		publisher.ask("publish " + text)
		for i, subscriber := range r.nodes {
			if r.trees[i] == current {
				subscriber.ask("await " + text)
			}
		}
	}
}
