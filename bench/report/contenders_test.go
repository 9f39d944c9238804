package main

import (
	"context"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/bench/internal/bars"
	"railyard/bench/internal/cell"
)

var contenders = []string{raw, ours, proto, hollywood, grpc, nats, rpc, yamux}

// TestContenders runs each contender's program with each of its loads for a moment.
func TestContenders(t *testing.T) {
	folder := t.TempDir()
	require.NoError(t, bars.Build(t.Context(), folder, contenders))
	papers, err := cell.NewPapers()
	require.NoError(t, err)
	run := func(name string, s cell.Spec) (cell.Result, error) {
		c := cell.Cell{Program: filepath.Join(folder, name), Spec: s, Time: 200 * time.Millisecond, Papers: papers, Stderr: os.Stderr}
		if s.Mbit > 0 {
			return bars.RunOverLinks(t.Context(), c)
		}
		return cell.Run(t.Context(), c)
	}
	tls := bars.With(put4M, func(s *cell.Spec) { s.TLS = true })
	busy := bars.With(ping64, func(s *cell.Spec) { s.Beside = put4M.Size })
	loads := map[string][]cell.Spec{}
	for _, name := range contenders {
		loads[name] = []cell.Spec{ping64, small, mega}
	}
	several := bars.With(put4M, func(s *cell.Spec) { s.Rails = 2 })
	loads[raw] = append(loads[raw], put4M, get4M, tls, several, bars.With(put4M, func(s *cell.Spec) { s.Checksums = true }))
	loads[ours] = append(loads[ours], put4M, tls, get4M, putSingle, putSmall, several, busy)
	for _, l := range applicationLoads {
		loads[ours], loads[l.against] = append(loads[ours], l.spec(8)), append(loads[l.against], l.spec(8))
	}
	loads[rpc], loads[yamux] = nil, nil
	for _, r := range append(slices.Concat(serverRows(), tlsRows()), pieceRows()[0], pieceRows()[3], loneCallerRows()[0], streamRows()[1],
		wideRows()[1], wideRows()[15]) {
		for _, s := range []bars.Side{r.Ours, r.Bars[0].Against, r.Bars[len(r.Bars)-1].Against} {
			s.Spec.Clients = min(s.Spec.Clients, 3)
			if r.Skipped == "" && !slices.Contains(loads[s.Contender], s.Spec) {
				loads[s.Contender] = append(loads[s.Contender], s.Spec)
			}
		}
	}
	for _, name := range contenders {
		for _, s := range loads[name] {
			t.Run(name+" "+s.String(), func(t *testing.T) {
				t.Parallel() // nothing is measured here
				r, err := run(name, s)
				require.NoError(t, err)
				assert.Positive(t, r.Bytes)
				assert.Positive(t, r.MBps)
				assert.InEpsilon(t, r.MBps*1e6, r.OpsPerS*float64(s.Size), 1e-6)
				assert.Positive(t, r.CPUPerGB)
				assert.Equal(t, s.Load == cell.Ping || s.Load == cell.Request || s.Window == 1, r.P50 > 0, "which loads are timed")
				assert.Positive(t, r.PerCPU)
				assert.Equal(t, s.Beside > 0, r.Beside > 0)
			})
		}
	}
	_, err = run(proto, get4M)
	require.ErrorContains(t, err, cell.ErrNoLoad.Error(), "what a contender cannot do is told")
}

// Each network namespace of a lab takes a thread, and ends it.
func TestContendersOutliveOtherThreads(t *testing.T) {
	folder := t.TempDir()
	require.NoError(t, bars.Build(t.Context(), folder, []string{raw}))
	result := make(chan error, 1)
	go func() {
		_, err := cell.Run(t.Context(), cell.Cell{Program: filepath.Join(folder, raw), Spec: ping64, Time: time.Second})
		result <- err
	}()
	for {
		select {
		case err := <-result:
			require.NoError(t, err)
			return
		case <-time.After(time.Millisecond):
			go runtime.LockOSThread()
		}
	}
}

// TestProfiles: both sides write theirs.
func TestProfiles(t *testing.T) {
	folder, profiles := t.TempDir(), t.TempDir()
	require.NoError(t, bars.Build(t.Context(), folder, []string{raw}))
	_, err := cell.Run(t.Context(), cell.Cell{Program: filepath.Join(folder, raw), Spec: ping64, Time: 100 * time.Millisecond,
		Stderr: os.Stderr, Profiles: profiles})
	require.NoError(t, err)
	for _, side := range []string{"serve", "drive"} {
		for _, kind := range []string{"cpu", "allocs", "block", "mutex"} {
			info, err := os.Stat(filepath.Join(profiles, "raw-ping-64-B_rails-1-"+side+"."+kind+".prof"))
			require.NoError(t, err)
			assert.Positive(t, info.Size())
		}
	}
}

// TestStopEndsChildren: whoever is interrupted leaves no process behind.
func TestStopEndsChildren(t *testing.T) {
	folder := t.TempDir()
	require.NoError(t, bars.Build(t.Context(), folder, []string{raw}))
	ctx, cancel := context.WithCancel(t.Context())
	time.AfterFunc(100*time.Millisecond, cancel)
	b := bars.NewBooks(bars.Books{Programs: folder, Log: os.Stderr})
	require.ErrorIs(t, b.Round(ctx, []bars.Side{side(raw, ping64)}, time.Hour), context.Canceled)
	assert.Empty(t, children())
}

// children lists the processes that this one has started and that are still there.
func children() (all []string) {
	lists, _ := filepath.Glob(filepath.Join("/proc/self/task", "*", "children"))
	for _, list := range lists {
		b, err := os.ReadFile(list)
		if err == nil && len(b) > 0 {
			all = append(all, string(b))
		}
	}
	return all
}

// Each kind of load that takes turns is measured, and a contender that fails leaves the others' results intact.
func TestLoadsTakeTurns(t *testing.T) {
	const each = 100 * time.Millisecond
	folder := t.TempDir()
	require.NoError(t, bars.Build(t.Context(), folder, []string{raw, ours}))
	cells := []cell.Cell{{Program: filepath.Join(folder, "missing"), Spec: put4M, Time: each}}
	for _, name := range []string{raw, ours} {
		for _, s := range []cell.Spec{put4M, get4M, {Load: cell.Get, Size: 4 << 10, Callers: 8, Rails: 2}} {
			cells = append(cells, cell.Cell{Program: filepath.Join(folder, name), Spec: s, Time: each, Stderr: os.Stderr})
		}
	}
	results, errs := cell.RunInTurns(t.Context(), cells)
	require.Error(t, errs[0])
	for i := 1; i < len(cells); i++ {
		require.NoError(t, errs[i], cells[i].Spec)
		assert.Positive(t, results[i].MBps)
		assert.Positive(t, results[i].PerCPU)
	}
}
