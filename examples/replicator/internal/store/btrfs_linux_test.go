package store

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/internal/support/testenv"
)

// onBtrfs returns a new btrfs of 512 MiB. It is detached at once, so that it ends with the process, however that ends.
func onBtrfs(t *testing.T) Dir {
	testenv.SkipBelow(t, testenv.Merge)
	if _, err := exec.LookPath("mkfs.btrfs"); err != nil || os.Geteuid() != 0 {
		t.Skip("needs root and btrfs-progs")
	}
	disk := filepath.Join(t.TempDir(), "disk")
	point := t.TempDir()
	require.NoError(t, os.WriteFile(disk, nil, 0o600))
	require.NoError(t, os.Truncate(disk, 512<<20))
	out, err := exec.Command("mkfs.btrfs", "-q", disk).CombinedOutput()
	require.NoError(t, err, "%s", out)
	if out, err := exec.Command("mount", "-o", "loop", disk, point).CombinedOutput(); err != nil {
		t.Skipf("needs loop devices and a kernel with btrfs: %v: %s", err, out)
	}
	root, err := os.Open(point)
	require.NoError(t, errors.Join(err, syscall.Unmount(point, syscall.MNT_DETACH)))
	t.Cleanup(func() { require.NoError(t, root.Close()) })
	return Dir(fmt.Sprint("/proc/self/fd/", root.Fd()))
}

// roomOn returns the free bytes of a file system, once everything is on its disk.
func roomOn(t *testing.T, d Dir) int64 {
	root, err := os.Open(string(d))
	require.NoError(t, err)
	defer root.Close()
	flush := exec.Command("sync", "-f", "/proc/self/fd/3/.")
	flush.ExtraFiles = []*os.File{root}
	require.NoError(t, flush.Run())
	return file{root}.free()
}

// Each trim spares a block of the extents that the image began with, so btrfs cannot free them.
func TestTrimTakesNoRoomOnBtrfs(t *testing.T) {
	const size, part, slack = 128 << 20, 16 << 20, 16 << 20
	for name, step := range map[string]int64{"scattered": 1 << 20, "dense": Extent} {
		t.Run(name, func(t *testing.T) {
			d := onBtrfs(t)
			s := open(t, Config{Disk: d, Volume: 3, Size: size, Log: 16 << 20})
			for at := int64(0); at < size; at += step {
				_, err := s.AppendMemory(t.Context(), record(s.Sequence()+1, at, content(Extent, 1)))
				require.NoError(t, err)
			}
			require.NoError(t, s.Close())
			room := roomOn(t, d)

			s = open(t, s.cfg)
			want := make([]byte, size)
			for at := int64(0); at < size; at += part {
				copy(want[at:], content(Block+sector, 1))
				trim(t, s, at+Block+sector, part-Block-sector)
			}
			require.Eventually(t, func() bool { return s.Unzeroed() == 0 }, patience, time.Millisecond)
			require.NoError(t, s.Close())
			require.Greater(t, roomOn(t, d), room-slack)
			image, err := os.ReadFile(d.path("image"))
			require.NoError(t, err)
			require.True(t, bytes.Equal(want, image))
		})
	}
}

func TestZeroOnBtrfsKeepsUnwrittenSpaceAllocated(t *testing.T) {
	const size, pieces = 16 << 20, 16
	d := onBtrfs(t)
	f, _, err := d.Open("image", size)
	require.NoError(t, err)
	defer f.Close()
	for i := range int64(pieces) {
		require.NoError(t, put(f, content(Block, 1), i*size/pieces, i*size/pieces+Block))
	}
	require.NoError(t, f.Zero(0, size))
	require.NoError(t, f.Sync())
	var info syscall.Stat_t
	require.NoError(t, syscall.Stat(d.path("image"), &info))
	require.GreaterOrEqual(t, info.Blocks*512, int64(size-(pieces+1)*Block))
}

// The ranges begin and end anywhere: in holes, in allocated space, and in data that are on the disk or only in the cache.
func TestZeroOnBtrfsClearsExactlyItsRange(t *testing.T) {
	const size = 64 * Block
	f, _, err := onBtrfs(t).Open("image", size)
	require.NoError(t, err)
	defer f.Close()
	random := rand.New(rand.NewPCG(testenv.Seed(t), 0))
	want := make([]byte, size)
	got := make([]byte, size)
	for i := range 1000 {
		unit := []int64{1, sector, Block}[random.IntN(3)]
		from := random.Int64N(size/unit) * unit
		to := min(size, from+(1+random.Int64N(24))*unit)
		if random.IntN(2) == 0 {
			copy(want[from:], content(int(to-from), 1))
			require.NoError(t, put(f, want[from:to], from, to))
		} else {
			clear(want[from:to])
			require.NoError(t, f.Zero(from, to-from))
		}
		if random.IntN(20) == 0 {
			require.NoError(t, f.Sync())
		}
		_, err := f.ReadAt(got, 0)
		require.NoError(t, err)
		require.True(t, bytes.Equal(want, got), "step %d, from %d to %d", i, from, to)
	}
}
