package shm

import (
	"errors"
	"fmt"
	"sync/atomic"
	"unsafe"

	"golang.org/x/sys/unix"
)

const (
	// ringVersion is the byte that accompanies a ring's descriptor. It stands for this layout.
	ringVersion = 1
	// headerSize and ringSize are the two parts of a memfd.
	headerSize = 4 << 10
	ringSize   = 2 << 20
	// step is the most that is copied before the peer is told, so that both ends copy at the same time.
	step = 256 << 10
)

// errBadRing means that the peer's ring, or a counter in it, is invalid. Only that connection ends.
var errBadRing = errors.New("shm: the peer's ring is corrupt")

// header holds the counters that one end publishes. They only grow, and each has a cache line of its own.
type header struct {
	// written counts the bytes that this end has put into its ring, and read those that it has taken from the peer's.
	written counter
	read    counter
	// sleeps rises before this end's reader waits for data, and stalls before its writer waits for space. The peer wakes it once for each.
	sleeps counter
	stalls counter
}

type counter struct {
	atomic.Uint64
	_ [120]byte
}

// ring is the mapping of one end's memfd: writable for that end, and read-only for its peer.
type ring struct {
	*header
	data    []byte
	mapping []byte
}

func mapRing(fd, protection int) (*ring, error) {
	mapping, err := unix.Mmap(fd, 0, headerSize+ringSize, protection, unix.MAP_SHARED)
	if err != nil {
		return nil, fmt.Errorf("shm: mapping a ring: %w", err)
	}
	return &ring{header: (*header)(unsafe.Pointer(&mapping[0])), data: mapping[headerSize:], mapping: mapping}, nil
}

// createRing returns a new ring, and a descriptor that can neither resize it nor write to it.
func createRing() (r *ring, fd int, err error) {
	fd, err = unix.MemfdCreate("railyard-ring", unix.MFD_CLOEXEC|unix.MFD_ALLOW_SEALING)
	if err != nil {
		return nil, 0, fmt.Errorf("shm: memfd_create: %w", err)
	}
	if err = unix.Ftruncate(fd, headerSize+ringSize); err == nil {
		r, err = mapRing(fd, unix.PROT_READ|unix.PROT_WRITE)
	}
	if err == nil {
		_, err = unix.FcntlInt(uintptr(fd), unix.F_ADD_SEALS, unix.F_SEAL_SHRINK|unix.F_SEAL_GROW|unix.F_SEAL_FUTURE_WRITE|unix.F_SEAL_SEAL)
	}
	if err != nil {
		r.unmap()
		_ = unix.Close(fd)
		return nil, 0, fmt.Errorf("shm: creating a ring (it needs Linux 5.1): %w", err)
	}
	return r, fd, nil
}

// openRing maps the peer's ring. A file that could shrink, or that is in huge pages, would let the peer make an access fault.
func openRing(fd int) (*ring, error) {
	seals, err := unix.FcntlInt(uintptr(fd), unix.F_GET_SEALS, 0)
	if err != nil || seals&unix.F_SEAL_SHRINK == 0 {
		return nil, fmt.Errorf("%w: it is not a sealed memfd", errBadRing)
	}
	var file unix.Stat_t
	var system unix.Statfs_t
	err = errors.Join(unix.Fstat(fd, &file), unix.Fstatfs(fd, &system))
	if err != nil || system.Type != unix.TMPFS_MAGIC || file.Size != headerSize+ringSize {
		return nil, fmt.Errorf("%w: it is not %d bytes of ordinary memory", errBadRing, headerSize+ringSize)
	}
	return mapRing(fd, unix.PROT_READ)
}

// unmap does nothing on nil.
func (r *ring) unmap() {
	if r != nil {
		_ = unix.Munmap(r.mapping) // it fails only for a range that is not a mapping
	}
}

// at returns up to limit contiguous bytes from a position of the stream.
func (r *ring) at(position uint64, limit int) []byte {
	rest := r.data[position%ringSize:]
	return rest[:min(len(rest), limit, step)]
}

// unread returns how many bytes a ring holds, given both counters. One of them is the peer's, and may be anything.
func unread(written, read uint64) (int, error) {
	if written-read > ringSize {
		return 0, fmt.Errorf("%w: %d bytes were written and %d read", errBadRing, written, read)
	}
	return int(written - read), nil
}
