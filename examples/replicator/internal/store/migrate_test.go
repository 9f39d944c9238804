package store

import (
	"archive/zip"
	"bytes"
	"io/fs"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

// version1 loads a store that v0.1.0 wrote: an adopted image, checkpointed records, and 4 more in the log when it was killed.
func version1(t *testing.T) (d *testDisk, image []byte) { return fixture(t, "testdata/version1.zip") }

// fixture loads the files of a store from an archive.
func fixture(t *testing.T, path string) (d *testDisk, image []byte) {
	archive, err := zip.OpenReader(path)
	require.NoError(t, err)
	defer archive.Close()
	d = newDisk()
	for _, name := range []string{"log", "index", "image"} {
		b, err := fs.ReadFile(archive, name)
		require.NoError(t, err)
		_, _, err = d.Open(name, int64(len(b)))
		require.NoError(t, err)
		copy(d.files[name].now, b)
		copy(d.files[name].durable, b)
	}
	return d, bytes.Clone(d.files["image"].now)
}

func TestMigrationSurvivesPowerLossAtEveryStep(t *testing.T) {
	for step, finished := 0, false; !finished; step++ {
		for seed := range uint64(4) {
			d, want := version1(t)
			d.left = step
			if s, err := Open(small(d)); err == nil {
				require.EqualValues(t, 1, s.Unverified())
				finished = s.Close() == nil
			}
			d.crash(rand.New(rand.NewPCG(seed, uint64(step))))
			s := open(t, small(d))
			require.Empty(t, s.Lost(), "step %d", step)
			require.True(t, bytes.Equal(want, read(t, s, 0, len(want))), "step %d", step)
			require.EqualValues(t, 5, s.Sequence())
			require.Equal(t, []int64{0, 1, 2, 4}, s.Dirty(0), "adopted data must take part in a resync")
			require.True(t, s.Hole(3))
			require.NoError(t, s.Close())
			for _, at := range []int{0, superBytes} {
				require.EqualValues(t, magicSuper, le.Uint32(d.files["log"].now[at:]), "the old release must refuse the store")
			}
		}
	}
}

func TestNewerVersionIsRefusedUntouched(t *testing.T) {
	d := newDisk()
	s := open(t, small(d))
	require.NoError(t, s.Close())
	require.NoError(t, s.updateSuper(func(next *super) { next.version++ }))
	clear(d.counts)
	cfg := small(d)
	cfg.Salvage = true
	_, err := Open(cfg)
	require.ErrorIs(t, err, ErrVersion)
	require.Equal(t, map[string]int{"log open": 1}, d.counts)
}
