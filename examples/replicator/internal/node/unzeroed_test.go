package node

import (
	"bytes"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"railyard/examples/replicator/internal/store"
)

// fullDisk is a directory whose files have no room to be zeroed.
type fullDisk struct{ store.Dir }

type fullFile struct{ store.File }

func (d fullDisk) Open(name string, size int64) (store.File, bool, error) {
	f, made, err := d.Dir.Open(name, size)
	return fullFile{f}, made, err
}

func (fullFile) Zero(int64, int64) error { return syscall.ENOSPC }

func TestPendingZeroingShowsInStatusAndMetrics(t *testing.T) {
	x := configureTrio(t)
	x.start(0, true)
	running := x.nodes[0]
	require.Zero(t, running.Status().Unzeroed)
	require.Contains(t, x.metrics(0), "replicator_unzeroed_bytes 0\n")

	// A node opens its own store, so this view of it gets one that cannot zero.
	full, err := store.Open(store.Config{Disk: fullDisk{store.Dir(t.TempDir())}, Volume: 1, Size: 1 << 20, Log: minLog})
	require.NoError(t, err)
	defer func() { require.ErrorContains(t, full.Close(), "old data") }()
	view := &Node{cfg: running.cfg, ctx: running.ctx, clients: running.clients, node: running.node, council: running.council,
		member: running.member, store: full}
	data := bytes.Repeat([]byte{1}, 8192)
	require.NoError(t, view.show())
	defer view.page.Close()
	require.NoError(t, full.Append(t.Context(), store.Record{Epoch: 1, Sequence: 1, Length: 8192, Data: data}))
	require.NoError(t, full.Append(t.Context(), store.Record{Epoch: 1, Sequence: 2, Length: 1 << 20, Zero: true}))
	viewer := &trio{t: t, nodes: []*Node{view}}
	require.Eventually(t, func() bool { return strings.Contains(viewer.metrics(0), "replicator_unzeroed_bytes 8192\n") }, limit, beat)
	require.EqualValues(t, 8192, view.Status().Unzeroed)
}
