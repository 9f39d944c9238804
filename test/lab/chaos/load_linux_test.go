package main

import (
	"bytes"
	"context"
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/internal/support/leaks"
	"railyard/internal/support/testenv"
	"railyard/test/internal/nodeproc"
)

// TestMain makes this binary a node as well.
func TestMain(m *testing.M) {
	nodeproc.Serve(startChild)
	leaks.Main(m)
}

// TestSmall checks the counts and the memory. It leaves the times to the program, which needs an idle machine.
func TestSmall(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	ctx, done := context.WithTimeout(t.Context(), 5*time.Minute)
	defer done()
	f, err := flood(ctx, small)
	require.NoError(t, err)
	require.Equal(t, small.messages, f.inOrder)
	require.Zero(t, f.lost)
	require.Less(t, f.sender, uint64(floodLimit))
	require.Less(t, f.receiver, uint64(floodLimit))
	require.Positive(t, f.asks)
	require.Positive(t, f.asksBeside)

	s, err := strangers(ctx, small)
	require.NoError(t, err)
	require.Equal(t, small.rounds*small.calls, s.calls)
	require.Positive(t, s.alone)
	require.Positive(t, s.beside)
	require.Positive(t, s.called)
	require.Less(t, s.down, s.before+downLimit)

	w, err := watches(ctx, small)
	require.NoError(t, err)
	require.Equal(t, small.watchers*small.actors, w.told)
	require.Zero(t, w.twice)
	require.Zero(t, w.otherwise)

	c, err := churn(ctx, small)
	require.NoError(t, err)
	require.Positive(t, c.late[1])
	require.Zero(t, show(t.Output(), c.rows()))

	r, err := restarts(ctx, small)
	require.NoError(t, err)
	require.Equal(t, small.restarts, r.noticed)
	require.Equal(t, small.restarts, r.answered)
	require.Zero(t, r.more)
}

func TestDeparturesLeaveNothingBehind(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2)) // the runtime's caches grow with each CPU, and count as heap
	ctx, done := context.WithTimeout(t.Context(), 5*time.Minute)
	defer done()
	d, err := departures(ctx, small)
	require.NoError(t, err)
	require.Positive(t, d.killed)
	require.Less(t, d.killed, d.peers)
	require.Positive(t, d.late.series)
	require.Zero(t, show(t.Output(), d.rows()[2:]))
	t.Logf("the heap grew by %d bytes for each peer", int(d.late.Heap-d.early.Heap)/(d.peers-d.first))
	// So few peers do not fill the bounded records of docs/internals/connections.md, which take about 2 KiB for each until then.
	require.Less(t, d.late.Heap, d.early.Heap+uint64(d.peers-d.first)*(6<<10))
}

// The limit on goroutines says nothing about so small a mesh.
func TestAMeshFormsOnASlowCPU(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	m, err := mesh(t.Context(), small)
	require.NoError(t, err)
	require.True(t, m.complete(), "%+v", m)
	require.Zero(t, m.SessionsEnded)
}

func TestTable(t *testing.T) {
	var out bytes.Buffer
	missed := show(&out, []row{
		figure("time", "1s"), exactly("lost", 0, 0), exactly("told", 9, 10),
		below("wait", 3*time.Millisecond, 20*time.Millisecond, brief), below("memory", uint64(300<<20), 200<<20, mib),
		below("loss", 0.1, 0.1, percent),
	})
	require.Equal(t, 3, missed)
	for _, line := range []string{"time    1s", "lost    0", "ok", "told    9", "10", "MISSED", "3ms", "< 20ms", "300.0 MiB", "10.0 %"} {
		require.Contains(t, out.String(), line)
	}
}

func TestUsage(t *testing.T) {
	for _, args := range [][]string{nil, {"x"}, {"load", "x"}, {"load", "-bad"}, {"load", "-run", "flood,nothing"}} {
		require.ErrorIs(t, run(t.Context(), args, &bytes.Buffer{}), errUsage, "%q", args)
	}
	chosen, err := choose("watches,flood")
	require.NoError(t, err)
	require.Equal(t, "watches", chosen[0].name)
}
