package store

import (
	"bytes"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"railyard/examples/replicator/internal/diskwatch"
)

// slowZero is a Disk that takes a second to zero a range, and lists those calls.
type slowZero struct {
	*testDisk
	mu    sync.Mutex
	calls []byteRange

	full   atomic.Bool // zeroing fails
	logged *observer.ObservedLogs
}

type slowZeroFile struct {
	File
	disk *slowZero
}

func (d *slowZero) Open(name string, size int64) (File, bool, error) {
	f, made, err := d.testDisk.Open(name, size)
	return slowZeroFile{f, d}, made, err
}

func (f slowZeroFile) Zero(offset, length int64) error {
	time.Sleep(time.Second)
	if f.disk.full.Load() {
		return syscall.ENOSPC
	}
	f.disk.mu.Lock()
	defer f.disk.mu.Unlock()
	f.disk.calls = append(f.disk.calls, byteRange{offset, offset + length})
	return f.File.Zero(offset, length)
}

// scattered returns a store that has data in every other block, in so many pieces.
func scattered(t *testing.T, pieces int64) (*Store, *slowZero) {
	core, logged := observer.New(zap.InfoLevel)
	d := &slowZero{testDisk: newDisk(), logged: logged}
	s := open(t, Config{Disk: d, Volume: 3, Size: 2 * pieces * Block, Log: minLog, Watch: new(diskwatch.Watch), Logger: zap.New(core)})
	for i := range pieces {
		write(t, s, 2*i*Block, content(Block, 1))
	}
	return s, d
}

func write(t *testing.T, s *Store, offset int64, data []byte) {
	t.Helper()
	add(t, s, record(s.Sequence()+1, offset, data))
}

func trim(t *testing.T, s *Store, offset, length int64) {
	t.Helper()
	add(t, s, Record{Epoch: 1, Sequence: s.Sequence() + 1, Offset: offset, Length: length, Zero: true})
}

func TestWritesPassALongTrim(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const runs = 20
		s, d := scattered(t, runs*mostPieces)
		want := make([]byte, s.Size())
		trim(t, s, 0, s.Size())
		began := time.Now()
		for i := range int64(2 * minLog / Extent) { // more than the log holds, in part into stale blocks
			at := s.Size() - (i+1)*(Extent+2*Block) + sector
			copy(want[at:], content(Extent, 2))
			write(t, s, at, content(Extent, 2))
			assert.LessOrEqual(t, time.Since(began), 2*time.Second, "a write waits for one call, and perhaps for the one in progress")
			began = time.Now()
		}
		assert.True(t, bytes.Equal(want, read(t, s, 0, len(want))))
		require.NoError(t, s.Scrub(t.Context(), func(e CorruptError) { t.Error(&e) }))
		time.Sleep(runs*time.Second - stopZeroing)
		require.NoError(t, s.Close())
		assert.True(t, bytes.Equal(want, d.files["image"].durable), "after a clean stop the image is plain")
	})
}

func TestLongTrimIsNoFailureOfTheDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const runs = 10
		s, d := scattered(t, runs*mostPieces)
		trim(t, s, 0, s.Size())
		for range 10 * (runs + 1) {
			time.Sleep(100 * time.Millisecond)
			delay, err := s.cfg.Watch.Poll(100 * time.Millisecond)
			require.NoError(t, err)
			require.LessOrEqual(t, delay, time.Second)
		}
		synctest.Wait()
		assert.Len(t, d.calls, runs)
		assert.True(t, isZero(d.files["image"].now), "an idle store finishes it")

		trim(t, s, 0, s.Size())
		require.NoError(t, s.Close())
		assert.Len(t, d.calls, runs, "what is empty is not zeroed again")
	})
}

func TestSmallTrimsAndHolesAreZeroedTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const extents = 64
		d := &slowZero{testDisk: newDisk()}
		s := open(t, Config{Disk: d, Volume: 3, Size: extents * Extent, Log: minLog})
		for e := range int64(extents) {
			write(t, s, e*Extent, content(Extent, 1))
		}
		for e := int64(0); e < extents; e += 2 {
			trim(t, s, e*Extent, Extent)
			_, err := s.Fill(t.Context(), e+1, s.Sequence(), nil)
			require.NoError(t, err)
		}
		require.NoError(t, s.Close())
		assert.True(t, isZero(d.files["image"].durable))
		assert.LessOrEqual(t, len(d.calls), 2)
	})
}

// A failed sync discards what was zeroed before it, although the log has long dropped that trim.
func TestZeroingIsRepeatedAfterAFailedSync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, d := scattered(t, 20*mostPieces)
		trim(t, s, 0, s.Size())
		for range 2 * minLog / Extent {
			write(t, s, 0, content(Extent, 2))
		}
		time.Sleep(time.Minute)
		failed := false
		d.setFault(func(name, what string) error {
			if name != "image" || what != "sync" || failed {
				return nil
			}
			failed = true
			clear(d.files[name].between)
			return syscall.EIO
		})
		for range 2 * minLog / Extent {
			write(t, s, 0, content(Extent, 3))
		}
		time.Sleep(time.Minute)
		assert.Zero(t, s.Unzeroed())
		require.NoError(t, s.Close())
		require.True(t, failed)
		assert.True(t, isZero(d.files["image"].durable[Extent:]))
	})
}

// The fixture lost power after a checkpoint, with a trim of all but the first block still to be carried out.
func TestOpensAStoreWithStaleBlocks(t *testing.T) {
	for _, restored := range []bool{false, true} {
		d, before := fixture(t, "testdata/stale.zip")
		require.False(t, isZero(before[Block:]))
		want := make([]byte, len(before))
		copy(want, content(Block, 1))
		cfg := small(d)
		cfg.Restored = restored
		s := open(t, cfg)
		assert.True(t, bytes.Equal(want, read(t, s, 0, len(want))))
		require.NoError(t, s.Close())
		assert.True(t, bytes.Equal(want, d.files["image"].durable))
	}
}

func TestRotUnderATrimOfUnwrittenSpaceIsFound(t *testing.T) {
	cfg := small(Dir(t.TempDir()))
	s := open(t, cfg)
	patch(t, cfg.Disk.(Dir).path("image"), 2*Extent, []byte("rot"))
	trim(t, s, 0, s.Size())
	settle(t, s)
	require.ErrorIs(t, s.Read(make([]byte, Block), 2*Extent), ErrCorrupt)
	var found []CorruptError
	require.NoError(t, s.Scrub(t.Context(), func(e CorruptError) { found = append(found, e) }))
	assert.Equal(t, []CorruptError{{2 * Extent}}, found)
	require.NoError(t, s.Close())
}

// A copy-on-write file system needs room to zero a range. Neither writes, nor the repair of a failed sync, nor a restart wait for that.
func TestZeroingWithoutRoomHoldsUpNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, d := scattered(t, 4*mostPieces)
		d.full.Store(true)
		want := make([]byte, s.Size())
		trim(t, s, 0, s.Size())
		write(t, s, 2*Extent+sector, content(sector, 4))
		copy(want[2*Extent+sector:], content(sector, 4))
		var failed atomic.Bool
		d.setFault(func(name, what string) error {
			if name != "image" || what != "sync" || failed.Swap(true) {
				return nil
			}
			clear(d.files[name].between)
			return syscall.EIO
		})
		for range 2 * minLog / Extent {
			write(t, s, 0, content(Extent, 2))
		}
		copy(want, content(Extent, 2))
		require.ErrorIs(t, s.Close(), errStale)
		assert.Contains(t, d.logged.All()[0].ContextMap()["error"], "no space")

		s = open(t, s.cfg)
		assert.True(t, bytes.Equal(want, read(t, s, 0, len(want))))
		time.Sleep(zeroPause / 2)
		d.full.Store(false)
		time.Sleep(zeroPause)
		synctest.Wait()
		assert.True(t, bytes.Equal(want, d.files["image"].now), "it is done once there is room")
		assert.Zero(t, s.Unzeroed())
		require.NoError(t, s.Close())
	})
}

func TestStopAfterALongTrimIsBrief(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, d := scattered(t, 40*mostPieces)
		trim(t, s, 0, s.Size())
		began := time.Now()
		require.ErrorIs(t, s.Close(), errStale)
		assert.Less(t, time.Since(began), 15*time.Second)
		assert.Zero(t, d.logged.Len())

		s = open(t, s.cfg)
		assert.True(t, isZero(read(t, s, 0, int(s.Size()))))
		time.Sleep(time.Minute)
		require.NoError(t, s.Close())
		assert.True(t, isZero(d.files["image"].durable))
		assert.Equal(t, 1, d.logged.FilterMessage("zeroing of trimmed blocks is complete").Len())
	})
}

func TestUnzeroedCountsWhatTheImageStillHas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const pieces = 4 * mostPieces
		s, d := scattered(t, pieces)
		assert.Zero(t, s.Unzeroed())
		d.full.Store(true)
		trim(t, s, 0, s.Size())
		assert.GreaterOrEqual(t, s.Unzeroed(), int64(pieces*Block), "it counts as soon as it is acknowledged")
		trim(t, s, 0, s.Size())
		time.Sleep(zeroPause / 2)
		assert.EqualValues(t, pieces*Block, s.Unzeroed(), "each block that had data counts once")

		write(t, s, 0, content(Block, 2))
		write(t, s, 2*Block+sector, content(sector, 2))
		time.Sleep(time.Second)
		assert.EqualValues(t, (pieces-2)*Block, s.Unzeroed(), "a write replaces the old data")
		require.ErrorIs(t, s.Close(), errStale)

		s = open(t, s.cfg)
		assert.EqualValues(t, (pieces-2)*Block, s.Unzeroed(), "a restart forgets none")
		d.full.Store(false)
		time.Sleep(time.Second + time.Second/2)
		assert.EqualValues(t, (pieces-2-mostPieces)*Block, s.Unzeroed(), "it falls with each run")
		time.Sleep(time.Minute)
		assert.Zero(t, s.Unzeroed())
		require.NoError(t, s.Close())
	})
}
