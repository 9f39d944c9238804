//go:build fakehca

package fakehca

import (
	"bytes"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/rail"
	"railyard/rail/verbs"
	"railyard/rma"
)

// library is a release of rdma-core on one kind of device.
type library struct {
	driver string
	// version follows libibverbs.so.1 in the name of the file.
	version string
	// bugs are the settings of libibverbs/fake.h that play the release's bugs.
	bugs []string
}

const (
	mlx5, bnxt, irdma = "mlx5_core", "bnxt_en", "idpf"

	ring, scatter                     = "bind_overruns", "garbles_scatter"
	inline, overrun, events, overread = "garbles_inline", "sends_overrun", "events_race", "reads_past_attr"
)

// libraries has the releases of the distributions, and those on either side of a fix. scatter stands for MLX5_CQE_SIZE=128.
var libraries = []library{
	{mlx5, ".8.28.0", []string{ring, scatter}},
	{mlx5, ".8.28.8", []string{scatter}},
	{mlx5, ".14.37.2", []string{ring, scatter}},
	{mlx5, ".14.39.0", []string{ring}},
	{mlx5, ".14.39.2", []string{scatter}},
	{mlx5, ".14.40.0", []string{ring, scatter}},
	{mlx5, ".14.41.0", []string{scatter}},
	{mlx5, ".14.44.0", []string{scatter}},
	{mlx5, ".14.50.0", []string{scatter}},
	{mlx5, ".14.56.1", []string{scatter}},
	{mlx5, ".16.64.0", nil},
	{mlx5, "", []string{ring, scatter}},
	{bnxt, ".14.37.0", []string{inline}},
	{bnxt, ".14.39.0", nil},
	{bnxt, ".14.48.0", []string{inline}},
	{bnxt, ".14.50.0", []string{inline, events}},
	{bnxt, ".14.51.1", []string{inline, events}},
	{bnxt, ".14.56.0", []string{inline, events, overread}},
	{bnxt, ".14.56.1", []string{events, overread}},
	{bnxt, ".16.64.0", nil},
	{bnxt, "", []string{inline, events, overread}},
	{irdma, ".16.64.0", nil},
}

func (l library) String() string { return l.driver + " libibverbs.so.1" + l.version }

// install makes devices 0 to 3 behave as with the library, until the test ends. It renames the stand-in's file, which changes the name
// that the kernel shows for its mapping.
func (l library) install(t *testing.T) {
	loaded, err := filepath.EvalSymlinks(filepath.Join(os.Getenv("LD_LIBRARY_PATH"), "libibverbs.so.1"))
	require.NoError(t, err)
	dir, err := os.MkdirTemp(filepath.Dir(loaded), "")
	require.NoError(t, err)
	renamed := filepath.Join(dir, "libibverbs.so.1"+l.version)
	require.NoError(t, os.Rename(loaded, renamed))
	t.Cleanup(func() { assert.NoError(t, os.Rename(renamed, loaded)) })
	for d := range device(4) {
		d.drivenBy(t, l.driver)
		for _, bug := range l.bugs {
			d.set(t, bug, 1)
		}
		if l.driver == bnxt {
			for setting, value := range models["bnxt_re"] {
				d.set(t, setting, value)
			}
		}
	}
}

func TestLeasesAreRightWithEveryLibrary(t *testing.T) {
	const size = 32*kib + 20 // the last bytes are a short read
	rounds := 300
	if *long {
		rounds = 20_000
	}
	for _, l := range libraries {
		t.Run(l.String(), func(t *testing.T) {
			l.install(t)
			inlined := device(0).since("inline_sends")
			p := connect(t, steady, 1)
			pool, into, random := p.b.newPool(t, mib), make([]byte, size), rand.NewChaCha8([32]byte{})
			for i := range rounds {
				buf, key := lease(t, pool, size)
				_, _ = random.Read(buf.Bytes()) // it never fails
				require.NoError(t, p.Get(deadline(t), key, 0, into))
				require.True(t, bytes.Equal(buf.Bytes(), into), "get %d returned wrong bytes", i)
				require.NoError(t, buf.Release())
				if random.Uint64()%4 == 0 { // so that binds begin at every slot of the ring
					require.NoError(t, p.a.ping(p.b))
				}
			}
			require.Zero(t, p.restarts())

			s := p.b.Snapshot().RDMA
			percent := 100 * s.ZeroCopyBytes / uint64(rounds*size)
			t.Logf("%d %% of the answers went in place, and %d KiB are pinned", percent, s.PinnedBytes/kib)
			if l.driver != bnxt && !slices.Contains(l.bugs, ring) {
				require.Greater(t, percent, uint64(50), "a fixed library keeps its windows")
			}
			if !slices.Contains(l.bugs, inline) {
				require.Positive(t, inlined(), "a fixed library keeps its inline sends")
			}
		})
	}
}

func TestRegionsArePinnedForEachPeerOnlyWithTheFaultyRing(t *testing.T) {
	const peers = 3
	for l, copies := range map[*library]int{{mlx5, ".14.39.0", []string{ring}}: peers, {mlx5, ".14.39.2", nil}: 1} {
		t.Run(l.String(), func(t *testing.T) {
			l.install(t)
			server := start(t, steady, device(1).rail())
			key := server.register(t, filled(16*mib, 7), rma.RemoteRead).Key()
			for range peers {
				p := joinServer(t, server, 0)
				into, err := p.a.Alloc(mib)
				require.NoError(t, err)
				p.awaitReads(key, into, 0)
				require.Equal(t, filled(mib, 7), into)
			}
			s := server.Snapshot().RDMA
			t.Logf("%d KiB are pinned for %d peers", s.PinnedBytes/kib, peers)
			require.EqualValues(t, copies, s.Registrations)
		})
	}
}

// A put with a revoked key raises an event at the target, while its reader polls the flushed requests.
func TestEventsAreNotTakenDuringAPoll(t *testing.T) {
	library{bnxt, ".14.57.0", []string{events}}.install(t)
	p := connect(t, actors.Config{Policy: redial}, 1)
	for range 20 {
		region := p.b.register(t, make([]byte, 64*kib), readWrite)
		p.awaitWrites(region.Key(), make([]byte, 64*kib), 1)
		require.NoError(t, region.Revoke())
		require.Error(t, p.Put(deadline(t), region.Key(), 0, filled(64*kib, 1)))
		require.Zero(t, bytes.Count(region.Bytes(), []byte{1}))
	}
	require.Positive(t, p.restarts())
}

func TestDeviceIsNotUsedIfEverySendCanCorruptMemory(t *testing.T) {
	library{bnxt, ".14.51.0", []string{inline, events, overrun}}.install(t)
	rails := func(d device) []rail.Binding { return []rail.Binding{rail.TCP("127.0.0.1:0"), d.rail()} }
	a, b := start(t, steady, rails(0)...), start(t, steady, rails(1)...)
	opened := device(0).since("open_device.calls")
	for range 200 {
		require.NoError(t, a.ping(b))
		time.Sleep(time.Millisecond)
	}
	_, err := verbs.OpenBinding(device(0).rail())
	require.ErrorIs(t, err, verbs.ErrNoProvider)
	require.ErrorContains(t, err, "cured by rdma-core 51.1")
	require.Zero(t, opened())

	_, err = actors.Start(newSystem(), actors.Config{Rails: []rail.Binding{device(2).rail()}, Insecure: true})
	require.ErrorIs(t, err, verbs.ErrNoProvider)
}
