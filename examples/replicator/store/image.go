package store

import (
	"fmt"
	"math/bits"
	"sync"
	"sync/atomic"

	"railyard/examples/replicator/internal/diskwatch"
)

const stripes = 64

// image is the plain file, and the changes that wait to be written into it.
//
// Invariant: a read of an extent returns the file overlaid by the extent's pieces, in order. Both change only under the stripe's lock.
type image struct {
	file    File
	watch   *diskwatch.Watch
	size    atomic.Int64
	extents table
	stripes [stripes]stripe
}

// stripe guards every sixty-fourth extent. Its lock is held during I/O, so a hung disk blocks whatever waits for it.
type stripe struct {
	sync.RWMutex
	pieces map[int64][]piece // by extent, in the order of the log
}

// piece is the part of a frame that lies within one extent.
type piece struct {
	frame    *frame
	from, to int64 // bytes, of the image
}

// data is nil where the piece is zero.
func (p piece) data() []byte {
	if p.frame.zeroes() {
		return nil
	}
	return p.frame.data[p.from-p.frame.offset : p.to-p.frame.offset]
}

func (m *image) stripe(e int64) *stripe { return &m.stripes[e%stripes] }

// split calls do for the part within each extent.
func split(offset, length int64, do func(e, from, to int64) error) error {
	for end := offset + length; offset < end; {
		e := offset / Extent
		to := min(end, (e+1)*Extent)
		if err := do(e, offset, to); err != nil {
			return err
		}
		offset = to
	}
	return nil
}

// noEffect reports whether f trims an extent that was never written. Recording that would give every extent an index entry as soon as
// mkfs discards the volume. The stripe's lock is held.
func (m *image) noEffect(f *frame, e int64) bool { return f.kind == kindZero && m.extents.unwritten(e) }

// insert makes a frame visible to reads.
func (m *image) insert(f *frame) {
	_ = split(f.offset, f.length, func(e, from, to int64) error {
		s := m.stripe(e)
		s.Lock()
		defer s.Unlock()
		m.addPiece(e, piece{f, from, to})
		return nil
	})
}

// tryInsert is insert for a caller that must not wait for the disk. It changes nothing and returns false if a stripe is in use.
func (m *image) tryInsert(f *frame) bool {
	if f.length == 0 {
		return true
	}
	first := f.offset / Extent
	need, held := min((f.offset+f.length-1)/Extent-first+1, stripes), int64(0)
	for held < need && m.stripe(first+held).TryLock() {
		held++
	}
	if held == need {
		_ = split(f.offset, f.length, func(e, from, to int64) error {
			m.addPiece(e, piece{f, from, to})
			return nil
		})
	}
	for i := range held {
		m.stripe(first + i).Unlock()
	}
	return held == need
}

func (m *image) addPiece(e int64, p piece) {
	if m.noEffect(p.frame, e) {
		return
	}
	s := m.stripe(e)
	if s.pieces == nil {
		s.pieces = make(map[int64][]piece)
	}
	s.pieces[e] = append(s.pieces[e], p)
	m.extents.edit(e).changed(p.frame.sequence)
}

// apply writes a frame into the file: the oldest that was inserted, or one that was not, which is newer than all others. After an error
// it can be called again, and continues where it failed.
func (m *image) apply(f *frame, inserted bool, touched func(e int64)) error {
	end := f.offset + f.length
	// Trimmed extents that have no entry are zeroed in runs, in case the file holds something there.
	zeroUpTo := func(at int64) error {
		if from := f.offset + f.applied; from < at {
			if err := m.file.Zero(from, at-from); err != nil {
				return fmt.Errorf("store: zeroing the image at %d: %w", from, err)
			}
			f.applied = at - f.offset
		}
		return nil
	}
	err := split(f.offset+f.applied, f.length-f.applied, func(e, from, to int64) error {
		s := m.stripe(e)
		s.Lock()
		defer s.Unlock()
		pending := s.pieces[e]
		if inserted && (len(pending) == 0 || pending[0].frame != f) || !inserted && m.noEffect(f, e) {
			return nil
		}
		if err := zeroUpTo(from); err != nil {
			return err
		}
		p, x := piece{f, from, to}, m.extents.edit(e)
		x.record(p)
		if err := m.write(p); err != nil {
			return err
		}
		touched(e)
		f.applied = to - f.offset
		switch {
		case !inserted:
			x.changed(f.sequence)
		case len(pending) > 1:
			s.pieces[e] = pending[1:]
		default:
			delete(s.pieces, e)
		}
		return nil
	})
	if err != nil {
		return err
	}
	return zeroUpTo(end)
}

// write writes a piece into the file.
func (m *image) write(p piece) error {
	err := put(m.file, p.data(), p.from, p.to)
	if err != nil && m.replaceUnreadableEdges(p) {
		err = put(m.file, p.data(), p.from, p.to)
	}
	if err != nil {
		return fmt.Errorf("store: writing the image at %d: %w", p.from, err)
	}
	return nil
}

// replaceUnreadableEdges zeroes the unreadable blocks that a piece covers in part, and reports whether there were any. The kernel reads
// such a block before it changes it, so the write would never succeed. The block then fails its checksum, and is repaired.
func (m *image) replaceUnreadableEdges(p piece) (replaced bool) {
	for _, at := range p.frame.partialBlocks() {
		if at+Block <= p.from || at >= p.to {
			continue
		}
		if _, err := m.file.ReadAt(make([]byte, Block), at); isMediaError(err) {
			_, err = m.file.WriteAt(zeroBlock[:], at)
			replaced = replaced || err == nil
		}
	}
	return replaced
}

func put(f File, data []byte, from, to int64) error {
	if data == nil {
		return f.Zero(from, to-from)
	}
	_, err := f.WriteAt(data, from)
	return err
}

// read fills p from offset on. The error for a block that cannot be read, or fails its checksum, wraps a *CorruptError.
func (m *image) read(p []byte, offset int64) error {
	defer m.watch.EndRequest(m.watch.BeginRequest())
	return split(offset, int64(len(p)), func(e, from, to int64) error {
		s := m.stripe(e)
		s.RLock()
		defer s.RUnlock()
		part := p[from-offset : to-offset]
		low, high := from&^(Block-1), (to+Block-1)&^(Block-1)
		if low == from && high == to {
			return m.readVerified(e, part, from)
		}
		b := make([]byte, high-low)
		if err := m.readVerified(e, b, low); err != nil {
			return err
		}
		copy(part, b[from-low:])
		return nil
	})
}

func (m *image) readVerified(e int64, b []byte, from int64) error {
	bad, unreadable, cause := m.readBlocks(e, b, from)
	if bad == 0 {
		return nil
	}
	corrupt := &CorruptError{Offset: e*Extent + int64(bits.TrailingZeros16(bad))*Block}
	if unreadable&blockBit(corrupt.Offset) != 0 {
		return &readError{corrupt, cause}
	}
	return corrupt
}

// readBlocks reads whole blocks of one extent, pending pieces included. It returns the bitmap of the blocks that are not what was written,
// and of those among them that the disk failed to read, with its error. The stripe's lock is held.
func (m *image) readBlocks(e int64, b []byte, from int64) (bad, unreadable uint16, cause error) {
	op := m.watch.BeginRead()
	unreadable, cause = readEachBlock(m.file, b, from)
	m.watch.EndRead(op)
	if cause != nil {
		m.watch.ReadFailed(cause)
	}
	for _, p := range m.stripe(e).pieces[e] {
		p.frame.overlay(b, from)
		for at := p.from &^ (Block - 1); unreadable != 0 && at < p.to; at += Block {
			if p.frame.covers(at) {
				unreadable &^= blockBit(at)
			}
		}
	}
	x := m.current(e)
	unreadable &^= x.zero
	for at := from; len(b) > 0; at, b = at+Block, b[Block:] {
		if !x.block(at).matches(b[:Block]) {
			bad |= blockBit(at)
		}
	}
	return bad | unreadable, unreadable, cause
}

// readEachBlock reads blocks of one extent. If that fails it tries them one by one, so that a bad sector costs only its own block. It
// returns the bitmap of those that failed, which are zero in b.
func readEachBlock(f File, b []byte, from int64) (unreadable uint16, cause error) {
	if _, err := f.ReadAt(b, from); err == nil {
		return 0, nil
	}
	for at := from; len(b) > 0; at, b = at+Block, b[Block:] {
		if _, err := f.ReadAt(b[:Block], at); err != nil {
			clear(b[:Block])
			unreadable, cause = unreadable|blockBit(at), err
		}
	}
	return unreadable, cause
}

// current describes an extent with its pending pieces applied. The stripe's lock is held.
func (m *image) current(e int64) extent {
	x := m.extents.get(e)
	for _, p := range m.stripe(e).pieces[e] {
		x.record(p)
	}
	return x
}

func (x *extent) record(p piece) {
	for at := p.from &^ (Block - 1); at < p.to; at += Block {
		x.setBlock(at, p.frame.block(at))
	}
}

// find returns the extents that satisfy a condition, in order. The condition must be false for a blank extent.
func (m *image) find(wanted func(*extent) bool) (list []int64) {
	var x extent
	for e := range m.extents.paged() {
		s := m.stripe(e)
		s.RLock()
		x = m.current(e)
		s.RUnlock()
		if wanted(&x) {
			list = append(list, e)
		}
	}
	return list
}

// bounds returns the offsets at which an extent begins and ends.
func (m *image) bounds(e int64) (from, to int64) { return e * Extent, min((e+1)*Extent, m.size.Load()) }
