package store

import (
	"context"
	"hash/crc32"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/examples/replicator/internal/diskwatch"
	"railyard/internal/support/testenv"
)

func (d *testDisk) setFault(fault func(name, what string) error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.fault = fault
}

// A failed sync discards the pages that it should have written, as in Linux. A power loss then shows what was not written again.
func TestWritesResumeWhenTheDiskIsBack(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	for _, at := range []string{"log write", "log sync", "image write", "image sync", "index write", "index sync"} {
		t.Run(at, func(t *testing.T) {
			t.Parallel()
			d := newDisk()
			cfg := small(d)
			cfg.Watch = new(diskwatch.Watch)
			s := open(t, cfg)
			add(t, s, record(1, Extent, content(Block, 1)))
			settle(t, s)
			failures := 0
			d.setFault(func(name, what string) error {
				if name+" "+what != at || failures == 2 {
					return nil
				}
				if failures++; what == "sync" {
					clear(d.files[name].between)
				}
				return syscall.EIO
			})
			const last = 200 // more than the log holds
			for i := uint64(2); i <= last; i++ {
				add(t, s, record(i, 0, content(Block, byte(i))))
			}
			_, err := cfg.Watch.Poll(0)
			require.ErrorIs(t, err, syscall.EIO)
			require.NoError(t, s.Close())
			d.crash(newWorld(t, 1).random)
			s = open(t, cfg)
			assert.Empty(t, s.Lost())
			assert.Equal(t, content(Block, last), read(t, s, 0, Block))
			assert.Equal(t, content(Block, 1), read(t, s, Extent, Block))
			require.NoError(t, s.Close())
		})
	}
}

func TestCloseEndsTheRetries(t *testing.T) {
	d := newDisk()
	cfg := small(d)
	cfg.Watch = new(diskwatch.Watch)
	s := open(t, cfg)
	d.setFault(func(string, string) error { return syscall.ENOSPC })
	_, err := s.AppendMemory(t.Context(), record(1, 0, content(Block, 1)))
	require.NoError(t, err)
	require.ErrorIs(t, s.Close(), syscall.ENOSPC)
}

// badSector is a Disk on which one block of a file cannot be read, nor written in part, until it is overwritten.
type badSector struct {
	*testDisk
	name   string
	offset int64
	bad    atomic.Bool
}

type badFile struct {
	File
	disk *badSector
}

func (d *badSector) Open(name string, size int64) (File, bool, error) {
	f, made, err := d.testDisk.Open(name, size)
	if name == d.name {
		f = badFile{f, d}
	}
	return f, made, err
}

func (f badFile) hits(offset int64, length int) bool {
	return f.disk.bad.Load() && offset < f.disk.offset+Block && f.disk.offset < offset+int64(length)
}

func (f badFile) ReadAt(p []byte, offset int64) (int, error) {
	if f.hits(offset, len(p)) {
		return 0, syscall.EIO
	}
	return f.File.ReadAt(p, offset)
}

func (f badFile) WriteAt(p []byte, offset int64) (int, error) {
	if offset <= f.disk.offset && f.disk.offset+Block <= offset+int64(len(p)) {
		f.disk.bad.Store(false)
	}
	if f.hits(offset, len(p)) {
		return 0, syscall.EIO
	}
	return f.File.WriteAt(p, offset)
}

func TestUnreadableBlockIsCorruptOnEveryPath(t *testing.T) {
	d := &badSector{testDisk: newDisk(), name: "image", offset: Block}
	s := open(t, small(d))
	add(t, s, record(1, 0, content(3*Block, 1)))
	settle(t, s)
	d.bad.Store(true)

	err := s.Read(make([]byte, Extent), 0)
	var corrupt *CorruptError
	require.ErrorAs(t, err, &corrupt)
	require.ErrorIs(t, err, syscall.EIO)
	assert.EqualValues(t, Block, corrupt.Offset)
	assert.Equal(t, content(Block, 1), read(t, s, 2*Block, Block))
	_, err = s.Sum(0)
	require.ErrorIs(t, err, ErrCorrupt)
	bad, want, err := s.ReadExtent(0, make([]byte, Extent))
	require.NoError(t, err)
	assert.EqualValues(t, 0b10, bad)
	assert.Equal(t, want[0], want[1])
	var found []int64
	report := func(e CorruptError) { found = append(found, e.Offset) }
	require.NoError(t, s.Scrub(t.Context(), report))
	s.FollowDamage(report)
	add(t, s, record(2, Block+sector, content(sector, 2)))
	settle(t, s)
	assert.Equal(t, []int64{Block, Block}, found, "by the scrub, and by the partial write")
	require.ErrorIs(t, s.Read(make([]byte, 1), Block), ErrCorrupt)

	_, err = s.FillBlock(t.Context(), Block, 2, content(Block, 3))
	require.NoError(t, err)
	settle(t, s)
	assert.Equal(t, content(Block, 3), read(t, s, Block, Block))
	require.NoError(t, s.Close())
}

func TestReadErrorsAtOpen(t *testing.T) {
	for name, offset := range map[string]int64{"index": Block, "log": ringStart, "log header": 0} {
		t.Run(name, func(t *testing.T) {
			d := &badSector{testDisk: newDisk(), name: strings.Fields(name)[0], offset: offset}
			cfg := small(d)
			cfg.Size = 64 * Extent
			s := open(t, cfg)
			add(t, s, record(1, 40*Extent, content(Block, 1)))
			if name == "log" {
				d.setFault(func(string, string) error { return errPower })
			}
			_ = s.Close() // it fails where the record has to stay in the log
			d.setFault(nil)
			d.bad.Store(true)
			s, err := Open(cfg)
			if name == "log" {
				require.ErrorIs(t, err, ErrCorruptLog)
				return
			}
			require.NoError(t, err)
			assert.Equal(t, name == "index", slices.Contains(s.Unreadable(), 40))
			assert.False(t, d.bad.Load(), "the sector has been rewritten")
			require.NoError(t, s.Close())
		})
	}
}

func TestChecksumOfABadBlockIsKept(t *testing.T) {
	s := open(t, small(Dir(t.TempDir())))
	_, err := s.FillBadBlock(t.Context(), Block, 1, content(Block, 1), 77)
	require.NoError(t, err)
	for range 3 { // pending, replayed, and from the index
		got := make([]byte, Extent)
		bad, want, err := s.ReadUnverified(0, got)
		require.NoError(t, err)
		assert.EqualValues(t, 0b10, bad)
		assert.EqualValues(t, 77, want[1])
		assert.Equal(t, content(Block, 1), got[Block:2*Block])
		s = open(t, small(killed(t, s)))
	}
	require.NoError(t, s.Close())
}

func TestBlockWithoutChecksumCanBeConfirmed(t *testing.T) {
	d := newDisk()
	s := open(t, small(d))
	add(t, s, record(1, Extent, content(Block, 1)))
	require.NoError(t, s.Close())
	d.files["index"].now[indexEntry+20] ^= 1
	s = open(t, small(d))
	bad, want, err := s.ReadUnverified(1, make([]byte, Extent))
	require.NoError(t, err)
	assert.EqualValues(t, allBlocks, bad)
	assert.Equal(t, crc32.Checksum(content(Block, 1), castagnoli), want[0])
	require.NoError(t, s.Close())
}

func TestSalvageAlwaysReportsALoss(t *testing.T) {
	cfg := small(Dir(t.TempDir()))
	cfg.Salvage = true
	for _, step := range []struct{ trust, lost bool }{{false, false}, {true, false}, {false, true}} { // the first one creates the store
		cfg.Trust = step.trust
		s := open(t, cfg)
		assert.Equal(t, step.lost, s.Lost() != "", "%+v", step)
		require.NoError(t, s.Close())
	}
}

func TestReserveChangesNothingButTheSpace(t *testing.T) {
	dir := Dir(t.TempDir())
	cfg := small(dir)
	s := open(t, cfg)
	length := func() int64 {
		size, err := dir.size("image")
		require.NoError(t, err)
		return size
	}
	require.NoError(t, s.Reserve(40*Extent))
	assert.Equal(t, []int64{cfg.Size, 40 * Extent}, []int64{s.Size(), length()})
	require.NoError(t, s.Reserve(resizeStep+50*Extent))
	assert.EqualValues(t, resizeStep+50*Extent, length())
	require.NoError(t, s.Reserve(0))
	assert.Equal(t, cfg.Size, length())
	require.NoError(t, s.Reserve(40*Extent))
	require.NoError(t, s.Grow(t.Context(), 20*Extent))
	crashed := open(t, small(killed(t, s)))
	assert.Equal(t, []int64{20 * Extent, 20 * Extent}, []int64{crashed.Size(), length()})
	require.NoError(t, crashed.Close())

	cfg.Size = 30 * Extent
	_, err := Open(cfg)
	require.ErrorIs(t, err, ErrMismatch)
	cfg.MayHaveGrown = true
	s = open(t, cfg)
	assert.EqualValues(t, 20*Extent, s.Size())
	require.NoError(t, s.Close())
}

func TestTrimOfUnwrittenExtentsCostsNoMemory(t *testing.T) {
	cfg := small(Dir(t.TempDir()))
	cfg.Size = 8 * pageExtents * Extent
	s := open(t, cfg)
	add(t, s, record(1, 3*Extent, content(Block, 1)))
	settle(t, s)
	add(t, s, Record{Epoch: 1, Sequence: 2, Offset: sector, Length: cfg.Size - sector, Zero: true})
	for range 2 {
		settle(t, s)
		assert.Equal(t, []int64{3}, s.Dirty(1))
		assert.Len(t, slices.Collect(s.image.extents.paged()), pageExtents)
		assert.True(t, isZero(read(t, s, 0, int(cfg.Size))))
		cfg.Disk = killed(t, s)
		s = open(t, cfg)
	}
	require.NoError(t, s.Close())
}

func TestWriteThatMustNotWaitIgnoresAHungStripe(t *testing.T) {
	s := open(t, small(newDisk()))
	ended, cancel := context.WithTimeout(t.Context(), -time.Second)
	defer cancel()
	s.image.stripe(1).RLock()
	_, err := s.AppendMemory(ended, record(1, Extent-Block, content(2*Block, 1)))
	require.NoError(t, err)
	s.image.stripe(1).RUnlock()
	assert.Equal(t, content(2*Block, 1), read(t, s, Extent-Block, 2*Block))
	require.NoError(t, s.Close())
}
