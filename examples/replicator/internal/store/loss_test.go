package store

import (
	"hash/crc32"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/internal/support/testenv"
)

// killed returns a copy of a running store's directory, as a killed process would leave it.
func killed(t *testing.T, s *Store) Dir {
	t.Helper()
	settle(t, s)
	to := t.TempDir()
	require.NoError(t, os.CopyFS(to, os.DirFS(string(s.cfg.Disk.(Dir)))))
	require.NoError(t, s.Close())
	return Dir(to)
}

func (d Dir) path(name string) string { return filepath.Join(string(d), name) }

func patch(t *testing.T, path string, offset int64, data []byte) {
	t.Helper()
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	require.NoError(t, err)
	defer f.Close()
	_, err = f.WriteAt(data, offset)
	require.NoError(t, err)
}

func TestLossIsReportedAndRemembered(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	for _, c := range []struct {
		file, how string
		salvage   bool
	}{
		{"index", "removed", false}, {"index", "truncated", false}, {"index", "stale", false}, {"index", "sector zeroed", false},
		{"image", "removed", false}, {"image", "truncated", false}, {"all", "restored", false},
		{"log", "removed", true}, {"log", "truncated", true}, {"log", "stale", true}, {"log", "head zeroed", true},
	} {
		t.Run(c.file+" "+c.how, func(t *testing.T) {
			dir := Dir(t.TempDir())
			cfg := small(dir)
			s := open(t, cfg)
			add(t, s, record(1, 0, content(Block, 1)))
			backup := killed(t, s)
			s = open(t, cfg)
			add(t, s, record(2, 4*Extent, content(Block, 2)))
			require.NoError(t, s.Close())
			switch path := dir.path(c.file); c.how {
			case "removed":
				require.NoError(t, os.Remove(path))
			case "truncated":
				require.NoError(t, os.Truncate(path, sector))
			case "stale":
				require.NoError(t, os.Rename(backup.path(c.file), path))
			case "sector zeroed":
				patch(t, path, sector, make([]byte, sector))
			case "head zeroed":
				patch(t, path, 0, make([]byte, ringStart))
			case "restored":
				cfg.Restored = true
			}
			if c.salvage {
				_, err := Open(cfg)
				require.ErrorIs(t, err, ErrCorruptLog)
				cfg.Salvage = true
			}
			require.NoError(t, open(t, cfg).Close())
			s = open(t, small(dir))
			assert.NotEmpty(t, s.Lost())
			assert.Equal(t, []int64{0, 4}, s.Dirty(0))
			assert.Equal(t, []int64{0, 4}, s.Allocated())
			if c.file == "index" || c.file == "image" {
				require.ErrorIs(t, s.Read(make([]byte, Block), 4*Extent), ErrCorrupt)
			}
			require.NoError(t, s.ClearLost())
			s = open(t, small(killed(t, s)))
			assert.Empty(t, s.Lost())
			require.NoError(t, s.Close())
		})
	}
}

func TestRotInTheLastEntryIsNotATornWrite(t *testing.T) {
	s := open(t, small(Dir(t.TempDir())))
	add(t, s, record(1, 0, content(Block, 1)))
	dir := killed(t, s)
	patch(t, dir.path("log"), ringStart+200, []byte("rot"))
	_, err := Open(small(dir))
	require.ErrorIs(t, err, ErrCorruptLog)
}

func TestReplayDoesNotBlessRot(t *testing.T) {
	for _, rotFirst := range []bool{true, false} {
		dir := Dir(t.TempDir())
		s := open(t, small(dir))
		add(t, s, record(1, 0, content(2*Block, 1)))
		require.NoError(t, s.Close())
		if rotFirst {
			patch(t, dir.path("image"), 0, []byte("rot"))
		}
		s = open(t, small(dir))
		add(t, s, record(2, Block/2, content(Block, 2)))
		dir = killed(t, s)
		patch(t, dir.path("image"), 0, []byte("rot"))
		cfg := small(dir)
		cfg.Trust = true
		s = open(t, cfg)
		require.ErrorIs(t, s.Read(make([]byte, 1), 0), ErrCorrupt)
		assert.Equal(t, slices.Concat(content(Block/2, 2), content(Block/2, 1)), read(t, s, Block, Block))
		require.NoError(t, s.Close())
	}
}

func TestForeignImage(t *testing.T) {
	dir := Dir(t.TempDir())
	cfg := small(dir)
	require.NoError(t, os.WriteFile(dir.path("image"), slices.Concat(make([]byte, 4*Extent), content(Block, 7)), 0o600))
	cfg.RefuseImage = true
	for range 2 {
		_, err := Open(cfg)
		require.ErrorIs(t, err, ErrForeignImage)
	}
	cfg.Salvage, cfg.Trust = true, true
	s := open(t, cfg)
	assert.NotEmpty(t, s.Lost())
	assert.EqualValues(t, 1, s.Unverified())
	assert.Equal(t, []int64{4}, s.Dirty(0))
	assert.Equal(t, content(Block, 7), read(t, s, 4*Extent, Block))
	require.NoError(t, s.Close())
}

func TestHolesAndBadBlocks(t *testing.T) {
	s := open(t, small(Dir(t.TempDir())))
	collision := make([]byte, Block)
	le.PutUint64(collision, crc32.Castagnoli<<1|1)
	require.Equal(t, []uint32{zeroSum}, Sums(collision, 0))
	add(t, s, record(1, 0, collision))
	add(t, s, record(2, 2*Extent-Block, content(2*Block, 1)))
	add(t, s, Record{Epoch: 1, Sequence: 3, Offset: Extent, Length: Extent, Zero: true})
	_, err := s.Fill(t.Context(), 2, 3, nil)
	require.NoError(t, err)
	_, err = s.FillExtent(t.Context(), 3, 3, content(Extent, 3), 0b11)
	require.NoError(t, err)
	_, err = s.FillBlock(t.Context(), 3*Extent, 3, content(Block, 3))
	require.NoError(t, err)
	for range 3 { // pending, replayed, and from the index
		assert.Equal(t, []int64{0, 3}, s.Allocated())
		bad, want, err := s.ReadExtent(3, make([]byte, Extent))
		require.NoError(t, err)
		assert.EqualValues(t, 0b10, bad)
		assert.Equal(t, append(Sums(content(Block, 3), 0), 0), want[:2])
		s = open(t, small(killed(t, s)))
	}
	require.NoError(t, s.Close())
}

func TestGrow(t *testing.T) {
	s := open(t, small(Dir(t.TempDir())))
	add(t, s, record(1, 0, content(Block, 1)))
	require.ErrorIs(t, s.Grow(t.Context(), maxSize+Block), ErrRange)
	if err := s.CanGrow(maxSize); err != nil {
		require.ErrorIs(t, s.Grow(t.Context(), maxSize), syscall.ENOSPC)
	}
	require.NoError(t, s.Grow(t.Context(), 20*Extent))
	add(t, s, record(2, 19*Extent, content(Block, 2)))

	// A second grow is interrupted after it has extended the files.
	require.NoError(t, s.updateSuper(func(next *super) { next.growing = true }))
	require.NoError(t, s.resizeFiles(40*Extent))
	s = open(t, small(killed(t, s)))
	assert.Empty(t, s.Lost())
	assert.EqualValues(t, 20*Extent, s.Size())
	assert.Equal(t, content(Block, 2), read(t, s, 19*Extent, Block))
	assert.Equal(t, []int64{0, 19}, s.Allocated())
	require.NoError(t, s.Close())
}
