package store

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"railyard/examples/replicator/internal/diskwatch"
)

// A repair rewrites a bad block, which heals most bad sectors. The store keeps the good copy in memory, and serves reads from it until
// the disk has returned the same bytes. If the disk does not, it has failed, and the copy stays.

// maxCopies bounds the copies to 16 MiB. A block whose copy has been dropped is repaired again when it is needed.
const maxCopies = 4096

// errChanged is a block that reads without an error, but not as it was written.
var errChanged = errors.New("it differs from what was written")

// badBlocks is what the store remembers of the blocks that its disk has failed to return. It is not stored.
type badBlocks struct {
	some atomic.Bool   // false: the maps are empty
	news chan struct{} // due has an entry; room for one notice

	mu       sync.Mutex
	failures map[int64]readFailure  // by extent; an entry goes when its blocks are read or written
	copies   map[int64]*[Block]byte // by offset: what the file should hold there
	due      map[int64]bool         // offsets of the copies that are to be compared with the disk
}

// readFailure is the blocks of an extent whose latest read has failed.
type readFailure struct {
	blocks uint16
	cause  error
}

func newBadBlocks() *badBlocks {
	return &badBlocks{
		news:     make(chan struct{}, 1),
		failures: make(map[int64]readFailure),
		copies:   make(map[int64]*[Block]byte),
		due:      make(map[int64]bool),
	}
}

// unlock ends a change.
func (t *badBlocks) unlock() {
	t.some.Store(len(t.failures)+len(t.copies) > 0)
	if len(t.due) > 0 {
		notify(t.news)
	}
	t.mu.Unlock()
}

// unreadable returns the blocks of an extent whose latest read has failed, and why.
func (t *badBlocks) unreadable(e int64) (blocks uint16, cause error) {
	if !t.some.Load() {
		return 0, nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.failures[e].blocks, t.failures[e].cause
}

func (t *badBlocks) setUnreadable(e int64, blocks uint16, cause error) {
	t.mu.Lock()
	defer t.unlock()
	t.setFailure(e, readFailure{blocks, cause})
}

func (t *badBlocks) setFailure(e int64, f readFailure) {
	if f.blocks == 0 {
		delete(t.failures, e)
		return
	}
	t.failures[e] = f
}

// substitute fills in the blocks of b that have a copy, and returns their bitmap. Each use has the disk checked again, so that one which
// cannot return data that clients need goes on counting as failed.
func (t *badBlocks) substitute(b []byte, from int64) (blocks uint16) {
	if !t.some.Load() {
		return 0
	}
	t.mu.Lock()
	defer t.unlock()
	for at := from; len(b) > 0; at, b = at+Block, b[Block:] {
		if good := t.copies[at]; good != nil {
			copy(b, good[:])
			blocks |= blockBit(at)
			t.due[at] = true
		}
	}
	return blocks
}

// written notes that a piece of extent e is in the file.
func (t *badBlocks) written(e int64, p piece) {
	f := p.frame
	repairs := f.kind == kindFill && f.length == Block
	if !repairs && !t.some.Load() {
		return
	}
	t.mu.Lock()
	defer t.unlock()
	failure := t.failures[e]
	for at := p.from &^ (Block - 1); at < p.to; at += Block {
		t.drop(at)
		if f.kind == kindFill && !f.block(at).bad && (repairs || failure.blocks&blockBit(at) != 0) {
			t.keep(at, f.data[at-f.offset:])
		}
		if f.covers(at) {
			failure.blocks &^= blockBit(at)
		}
	}
	t.setFailure(e, failure)
}

func (t *badBlocks) keep(at int64, data []byte) {
	for other := range t.copies {
		if len(t.copies) < maxCopies {
			break
		}
		t.drop(other)
	}
	t.copies[at] = new([Block]byte(data))
	t.due[at] = true
}

func (t *badBlocks) drop(at int64) {
	delete(t.copies, at)
	delete(t.due, at)
}

// dropCopies makes the next read of each block go to the disk.
func (t *badBlocks) dropCopies() {
	t.mu.Lock()
	defer t.unlock()
	clear(t.copies)
	clear(t.due)
}

// nextDue returns a copy that is to be compared with the disk, or nil.
func (t *badBlocks) nextDue() (at int64, good *[Block]byte) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for at := range t.due {
		delete(t.due, at)
		return at, t.copies[at]
	}
	return 0, nil
}

// compared drops a copy if the disk has the same. It reports whether the copy was still the block's.
func (t *badBlocks) compared(at int64, good *[Block]byte, same bool) (current bool) {
	t.mu.Lock()
	defer t.unlock()
	current = t.copies[at] == good
	if current && same {
		t.drop(at)
	}
	return current
}

// checkRepairs reads repaired blocks back, one at a time, until stop is closed.
func (m *image) checkRepairs(stop <-chan struct{}) {
	for {
		select {
		case <-m.bad.news:
		case <-stop:
			return
		}
		err := m.checkRepair()
		if err == nil {
			continue
		}
		m.watch.Failed(err)
		select {
		case <-time.After(diskwatch.RetryPause):
		case <-stop:
			return
		}
	}
}

// checkRepair reads one repaired block back, and returns an error if it is bad again.
func (m *image) checkRepair() error {
	at, good := m.bad.nextDue()
	if good == nil {
		return nil
	}
	op := m.watch.BeginRead()
	got, err := readFromDisk(m.file, at)
	m.watch.EndRead(op)
	if err == nil && !bytes.Equal(got, good[:]) {
		err = errChanged
	}
	_, pending := m.current(at / Extent) // first: a piece stops being pending only after it has dropped the copy
	current := m.bad.compared(at, good, err == nil)
	overwritten := slices.ContainsFunc(pending, func(p piece) bool { return p.from < at+Block && at < p.to })
	if err == nil || !current || overwritten && errors.Is(err, errChanged) {
		return nil
	}
	return fmt.Errorf("a repair did not hold: the block at %d: %w", at, err)
}

// uncached is a File that can read past the page cache, which holds whatever was just written.
type uncached interface {
	readUncached(at int64) (block []byte, err error)
}

// readFromDisk reads one block.
func readFromDisk(f File, at int64) ([]byte, error) {
	if u, ok := f.(uncached); ok {
		if b, err := u.readUncached(at); !errors.Is(err, errors.ErrUnsupported) {
			return b, err
		}
	}
	b := make([]byte, Block)
	_, err := f.ReadAt(b, at)
	return b, err
}
