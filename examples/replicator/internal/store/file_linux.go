package store

import (
	"errors"
	"fmt"
	"math"
	"os"
	"syscall"
	"unsafe"
)

// Linux's numbers for fallocate.
const (
	keepSize  = 0x01
	punchHole = 0x02
	zeroRange = 0x10
)

// Linux's numbers for lseek.
const (
	seekData = 3
	seekHole = 4
)

// How Fstatfs names file systems.
const (
	tmpfs = 0x01021994
	btrfs = 0x9123683e
)

// asFile takes over a file of this size. Where it is memory it is mapped, unless this process cannot address it all.
func asFile(f *os.File, size int64) (File, error) {
	var s syscall.Statfs_t
	known := syscall.Fstatfs(int(f.Fd()), &s) == nil
	switch {
	case known && s.Type == tmpfs && size > 0 && size <= math.MaxInt:
		return mapped(f, size)
	case known && uint32(s.Type) == btrfs: // the field is signed, and has 32 bits on some platforms
		return btrfsFile{file{f}}, nil
	}
	return file{f}, nil
}

func mapped(f *os.File, size int64) (File, error) {
	if err := syscall.Fallocate(int(f.Fd()), 0, 0, size); err != nil { // what has no space would be found out by a fault
		return nil, fmt.Errorf("store: not enough memory for %s: %w", f.Name(), err)
	}
	b, err := syscall.Mmap(int(f.Fd()), 0, int(size), syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_SHARED)
	if err != nil {
		return nil, fmt.Errorf("store: cannot map the tmpfs file %s: %w", f.Name(), err)
	}
	return &memory{file: f, bytes: b}, nil
}

// allocate extends a file. It checks the free space first, because a failing fallocate fills the file system before it gives up.
func (f file) allocate(offset, length int64) error {
	if length > f.free() {
		return syscall.ENOSPC
	}
	for end := offset + length; offset < end; offset += resizeStep {
		err := syscall.Fallocate(int(f.Fd()), 0, offset, min(resizeStep, end-offset))
		if errors.Is(err, syscall.EOPNOTSUPP) {
			return f.fill(offset, end-offset)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (f file) nextData(offset int64) (from, to int64) {
	from, err := f.Seek(offset, seekData)
	if errors.Is(err, syscall.ENXIO) {
		return math.MaxInt64, math.MaxInt64
	}
	if err == nil {
		to, err = f.Seek(from, seekHole)
	}
	if err != nil {
		return offset, math.MaxInt64 // the caller has to read the rest
	}
	return from, max(to, from+1) // the range may have been trimmed between the calls
}

func (f file) Zero(offset, length int64) error { return f.zeroBy(zeroRange, offset, length) }

// zeroBy zeroes a range with a mode of fallocate, or by writing if the file system lacks that mode.
func (f file) zeroBy(mode uint32, offset, length int64) error {
	err := syscall.Fallocate(int(f.Fd()), keepSize|mode, offset, length)
	if errors.Is(err, syscall.EOPNOTSUPP) {
		return f.fill(offset, length)
	}
	return err
}

// readUncached implements uncached. Direct I/O first writes the cached block back, and leaves an error of that for Sync to report too.
func (f file) readUncached(at int64) ([]byte, error) {
	direct, err := os.OpenFile(fmt.Sprint("/proc/self/fd/", f.Fd()), os.O_RDONLY|syscall.O_DIRECT, 0)
	if err != nil {
		return nil, errors.Join(errors.ErrUnsupported, err)
	}
	defer direct.Close()
	b := aligned(make([]byte, 2*Block))[:Block]
	if _, err = direct.ReadAt(b, at); errors.Is(err, syscall.EINVAL) {
		return nil, errors.Join(errors.ErrUnsupported, err)
	}
	return b, err
}

// aligned returns b from its first address on that suits direct I/O.
func aligned(b []byte) []byte { return b[-uintptr(unsafe.Pointer(unsafe.SliceData(b)))%Block:] }

// Begin implements Early.
func (f file) Begin(offset, length int64) {
	const write = 2 // SYNC_FILE_RANGE_WRITE
	if length > 0 { // 0 would be all there is
		_ = syscall.SyncFileRange(int(f.Fd()), offset, length, write) // an error comes again with Sync
	}
}

func (f file) Sync() error {
	for {
		if err := syscall.Fdatasync(int(f.Fd())); !errors.Is(err, syscall.EINTR) {
			return err
		}
	}
}

// free returns the free bytes of the file system, or the largest number if it does not say.
func (f file) free() int64 {
	var s syscall.Statfs_t
	if syscall.Fstatfs(int(f.Fd()), &s) != nil || s.Blocks == 0 {
		return math.MaxInt64
	}
	return int64(s.Bavail * uint64(s.Bsize))
}
