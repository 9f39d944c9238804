package store

import (
	"errors"
	"fmt"
	"io"
	"os"
	"runtime/debug"
	"sync"
	"syscall"
)

// memory is a file of a tmpfs. It is mapped, so that reading and writing are copies, without a call of the system.
type memory struct {
	file *os.File

	mu    sync.RWMutex // read: somebody is at the bytes
	bytes []byte       // Owner: mu; nil: closed
}

var _ Memory = (*memory)(nil)

// errFault is for a page that is not there any more: somebody has cut the file, or the machine has lost that memory.
var errFault = errors.New("store: fault in a mapped file")

// use has something done with a part of the file. A fault on the way is an error like a disk's.
func (m *memory) use(offset int64, length int, do func(part []byte)) (n int, err error) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	if m.bytes == nil {
		return 0, os.ErrClosed
	}
	if offset < 0 || offset > int64(len(m.bytes)-length) {
		return 0, io.ErrUnexpectedEOF
	}
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		switch cause := recover().(type) {
		case nil:
		case interface{ Addr() uintptr }:
			n, err = 0, fmt.Errorf("%w: %s, from %d on: %w", errFault, m.file.Name(), offset, syscall.EIO)
		default:
			panic(cause)
		}
	}()
	do(m.bytes[offset:][:length])
	return length, nil
}

// ReadAt implements io.ReaderAt.
func (m *memory) ReadAt(p []byte, offset int64) (int, error) {
	return m.use(offset, len(p), func(part []byte) { copy(p, part) })
}

// WriteAt implements io.WriterAt.
func (m *memory) WriteAt(p []byte, offset int64) (int, error) {
	return m.use(offset, len(p), func(part []byte) { copy(part, p) })
}

// Zero implements File.
func (m *memory) Zero(offset, length int64) error {
	_, err := m.use(offset, int(length), func(part []byte) { clear(part) })
	return err
}

// Sync implements File: the bytes are as durable as they will ever be.
func (*memory) Sync() error { return nil }

// IsMemory implements Memory.
func (*memory) IsMemory() bool { return true }

// Close implements File.
func (m *memory) Close() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.bytes == nil {
		return os.ErrClosed
	}
	err := syscall.Munmap(m.bytes)
	m.bytes = nil
	return errors.Join(err, m.file.Close())
}

func (m *memory) nextData(offset int64) (from, to int64) { return file{m.file}.nextData(offset) }

func (m *memory) resize(size int64) error {
	if err := (file{m.file}).resize(size); err != nil {
		return err
	}
	b, err := syscall.Mmap(int(m.file.Fd()), 0, int(size), syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_SHARED)
	if err != nil {
		return fmt.Errorf("store: remapping %s: %w", m.file.Name(), err)
	}
	m.mu.Lock()
	b, m.bytes = m.bytes, b
	m.mu.Unlock()
	return syscall.Munmap(b)
}

func (m *memory) free() int64 { return file{m.file}.free() }
