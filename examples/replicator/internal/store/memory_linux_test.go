package store

import (
	"os"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// shared is a Disk of files that are memory wherever this runs.
type shared map[string]*os.File

func (d shared) Open(name string, size int64) (File, bool, error) {
	there, ok := d[name]
	if !ok {
		fd, err := unix.MemfdCreate(name, unix.MFD_CLOEXEC)
		if err != nil {
			return nil, false, err
		}
		there = os.NewFile(uintptr(fd), name)
		d[name] = there
		if err := there.Truncate(size); err != nil {
			return nil, false, err
		}
	}
	fd, err := unix.FcntlInt(there.Fd(), unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		return nil, false, err
	}
	f, err := asFile(os.NewFile(uintptr(fd), name), size)
	return f, !ok, err
}

func (d shared) close() {
	for _, f := range d {
		_ = f.Close()
	}
}

// TestMappedFiles: what a store has written into memory is there when it is opened again, and in the image as others see it.
func TestMappedFiles(t *testing.T) {
	d := shared{}
	defer d.close()
	s := open(t, small(d))
	require.IsType(t, &memory{}, s.log)
	add(t, s, record(1, 100, content(10_000, 1)))
	add(t, s, Record{Epoch: 1, Sequence: 2, Offset: 200, Length: 300, Zero: true})
	require.NoError(t, s.Close())
	want := append(content(100, 1), content(300, 0)...)
	s = open(t, small(d))
	require.Equal(t, want, read(t, s, 100, 400))
	require.NoError(t, s.Close())
	seen := make([]byte, 400)
	_, err := d["image"].ReadAt(seen, 100)
	require.NoError(t, err)
	require.Equal(t, want, seen)
}

// TestMemoryThatIsGone: a part of a mapped file that somebody has cut off is an error, and no crash.
func TestMemoryThatIsGone(t *testing.T) {
	d := shared{}
	defer d.close()
	f, _, err := d.Open("file", 1<<20)
	require.NoError(t, err)
	b := content(4096, 7)
	_, err = f.WriteAt(b, 1<<20-4096)
	require.NoError(t, err)
	_, err = f.WriteAt(b, 1<<20-4095)
	require.Error(t, err, "beyond the end")
	require.NoError(t, d["file"].Truncate(4096))
	for _, do := range []func() error{
		func() error { _, err := f.ReadAt(b, 8192); return err },
		func() error { _, err := f.WriteAt(b, 8192); return err },
		func() error { return f.Zero(8192, 100) },
	} {
		err := do()
		require.ErrorIs(t, err, errFault)
		require.ErrorIs(t, err, syscall.EIO)
	}
	_, err = f.ReadAt(b, 0)
	require.NoError(t, err, "the rest is there")
	require.NoError(t, f.Close())
	_, err = f.ReadAt(b, 0)
	require.ErrorIs(t, err, os.ErrClosed)
}
