//go:build linux && (amd64 || arm64) && !noverbs

package verbs

import (
	"errors"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"syscall"
	"unsafe"

	"railyard/internal/base/iova"
	"railyard/internal/base/mem"
)

// Access is the set of rights that a peer has to registered memory.
type Access uint32

// Rights of a peer.
const (
	RemoteWrite Access = accessRemoteWrite
	RemoteRead  Access = accessRemoteRead
)

// Memory is pinned memory that is registered with an HCA.
type Memory struct {
	card    *Card
	buf     []byte
	address uint64
	access  Access
	handle  uintptr
	local   uint32
	remote  uint32
	pinner  runtime.Pinner
	once    sync.Once
	err     error
	next    *Memory // in Card.orphans
}

var (
	// addresses is shared by the whole process, so that not even another protection domain repeats a range.
	addresses iova.Space
	// registered holds every *Memory that an HCA may still access. If a deregistration fails, this keeps the GC from reusing the buffer,
	// and from finding a leaked Pinner, which panics.
	registered sync.Map
)

// Register registers buf under its virtual address, until Release. ErrPinned and ErrMemlock say which limit was met.
//
// The HCA never writes to a read-only mapping or a shared mapping of a disk file. For such memory RemoteWrite fails with EFAULT, and
// other registrations cannot be the destination of a receive or read.
func (c *Card) Register(buf []byte, access Access) (*Memory, error) {
	return c.registerAt(buf, uint64(mem.Of(buf).Start), access, access&RemoteWrite != 0)
}

// registerFresh registers buf under an address range that is never reused.
func (c *Card) registerFresh(buf []byte, access Access, mustWrite bool) (list memories, err error) {
	if c.lib.registerAt == 0 {
		return nil, fmt.Errorf("verbs: one-sided access needs ibv_reg_mr_iova2, from rdma-core 28 or later: %w", errors.ErrUnsupported)
	}
	address, err := addresses.Take(uint64(mem.Of(buf).Start), uint64(len(buf)))
	if err != nil {
		return nil, err
	}
	for piece := range slices.Chunk(buf, c.registrationSize(buf)) {
		m, err := c.registerAt(piece, address, access, mustWrite)
		if err != nil {
			return nil, errors.Join(err, list.release()) // no peer has had their keys
		}
		list = append(list, m)
		address += uint64(len(piece))
	}
	return list, nil
}

// registerAt registers buf as writable if the HCA may write to it, and otherwise as read-only, unless mustWrite is set.
func (c *Card) registerAt(buf []byte, address uint64, access Access, mustWrite bool) (m *Memory, err error) {
	if err = checkMappings(buf, mustWrite); err == nil {
		m, err = c.register(&Memory{buf: buf, address: address, access: access | accessLocalWrite})
	}
	if errors.Is(err, syscall.EFAULT) && !mustWrite {
		return c.register(&Memory{buf: buf, address: address, access: access})
	}
	return m, err
}

// registerBuffer registers a connection's own buffer, which is on the Go heap.
func (c *Card) registerBuffer(buf []byte) (*Memory, error) {
	return c.register(&Memory{buf: buf, address: uint64(mem.Of(buf).Start), access: accessLocalWrite})
}

func (c *Card) register(m *Memory) (_ *Memory, err error) {
	size := uint64(len(m.buf))
	if size == 0 {
		return nil, fmt.Errorf("an empty buffer cannot be registered: %w", ErrRange)
	}
	if !c.reserve(size) {
		return nil, fmt.Errorf("%s: %d bytes more: %w", c.port, size, ErrPinned)
	}
	m.card = c
	m.pinner.Pin(&m.buf[0])
	registered.Store(m, struct{}{})
	if start := uintptr(unsafe.Pointer(&m.buf[0])); m.virtual() {
		m.handle, err = pointer("ibv_reg_mr", c.lib.register, c.domain, start, uintptr(size), uintptr(m.access))
	} else {
		m.handle, err = pointer("ibv_reg_mr_iova2", c.lib.registerAt, c.domain, start, uintptr(size), uintptr(m.address), uintptr(m.access))
	}
	if err != nil {
		m.unpin()
		return nil, fmt.Errorf("%s: %d bytes more: %w", c.port, size, nameMemlock(err))
	}
	m.local, m.remote = word32(m.handle, memoryLocalKey), word32(m.handle, memoryRemoteKey)
	return m, nil
}

// virtual reports whether the HCA and the CPU use the same address for the memory.
func (m *Memory) virtual() bool { return m.address == uint64(mem.Of(m.buf).Start) }

// Key returns the remote key with which a peer accesses the memory.
func (m *Memory) Key() uint32 { return m.remote }

// Address returns the address of the memory's first byte, as the HCA and the peer see it.
func (m *Memory) Address() uint64 { return m.address }

// addressOf returns the HCA's address of a part of the memory.
func (m *Memory) addressOf(part []byte) uint64 {
	return m.address + uint64(mem.Of(part).Start-mem.Of(m.buf).Start)
}

// Release deregisters the memory. Once it has returned nil no peer's byte lands in it; requests in flight break their queue pairs.
// After an error the memory stays pinned. Every call returns the first one's result.
func (m *Memory) Release() error {
	m.once.Do(func() {
		if m.err = m.deregister(); m.err == nil && m.card.quirks.hidesDeregErrors {
			m.err = m.card.checkFirmware()
		}
		switch {
		case m.err == nil:
			m.unpin()
		case errors.Is(m.err, syscall.EIO):
			m.card.orphan(m)
		}
	})
	return m.err
}

func (m *Memory) deregister() error { return control("ibv_dereg_mr", m.card.lib.deregister, m.handle) }

func (m *Memory) unpin() {
	m.pinner.Unpin()
	registered.Delete(m)
	m.card.reserve(-uint64(len(m.buf)))
}

// part returns the scatter/gather entry for a part of the memory.
func (m *Memory) part(offset, length int) (sge, error) {
	if offset < 0 || length < 0 || offset > len(m.buf) || length > len(m.buf)-offset || uint64(length) > 1<<31 {
		return sge{}, fmt.Errorf("%d bytes at %d of %d: %w", length, offset, len(m.buf), ErrRange)
	}
	return sge{address: m.address + uint64(offset), length: uint32(length), key: m.local}, nil
}

// request returns a request between b, which lies in the memory, and the peer's address.
func (m *Memory) request(b []byte, address uint64, key uint32) Request {
	return Request{Memory: m, Offset: int(mem.Of(b).Start - mem.Of(m.buf).Start), Length: len(b), Address: address, Key: key}
}
