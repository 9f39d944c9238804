package store

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
)

const stripes = 64

// image is the plain file, and what waits to be written into it.
//
// Invariant: of an extent, the file overlaid by its pieces in their order is what a read gives; both change under the stripe's lock only.
type image struct {
	file    File
	size    atomic.Int64
	extents []extent // Owner: each the stripe's lock
	stripes [stripes]stripe
}

// stripe guards every sixty-fourth extent.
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

// free tells whether nobody is writing or reading the file where a frame goes: a disk may take long for that.
func (m *image) free(f *frame) bool {
	return split(f.offset, f.length, func(e, _, _ int64) error {
		s := m.stripe(e)
		if !s.TryLock() {
			return errOccupied
		}
		s.Unlock()
		return nil
	}) == nil
}

var errOccupied = errors.New("store: busy")

// insert makes a frame visible to reads.
func (m *image) insert(f *frame) {
	_ = split(f.offset, f.length, func(e, from, to int64) error {
		s := m.stripe(e)
		s.Lock()
		defer s.Unlock()
		if s.pieces == nil {
			s.pieces = make(map[int64][]piece)
		}
		s.pieces[e] = append(s.pieces[e], piece{f, from, to})
		m.extents[e].changed(f.sequence)
		return nil
	})
}

// apply writes a frame into the file: the oldest that was inserted, or one that was not, which is newer than all others.
func (m *image) apply(f *frame, inserted bool, touched func(e int64)) error {
	return split(f.offset, f.length, func(e, from, to int64) error {
		s := m.stripe(e)
		s.Lock()
		defer s.Unlock()
		if err := m.write(e, piece{f, from, to}); err != nil {
			return err
		}
		touched(e)
		if !inserted {
			m.extents[e].changed(f.sequence)
			return nil
		}
		if rest := s.pieces[e][1:]; len(rest) > 0 {
			s.pieces[e] = rest
		} else {
			delete(s.pieces, e)
		}
		return nil
	})
}

// write writes a piece, and records the checksums of its blocks.
func (m *image) write(e int64, p piece) error {
	m.extents[e].record(p)
	if err := put(m.file, p.data(), p.from, p.to); err != nil {
		return fmt.Errorf("store: the image cannot be written at %d: %w", p.from, err)
	}
	return nil
}

func put(f File, data []byte, from, to int64) error {
	if data == nil {
		return f.Zero(from, to-from)
	}
	_, err := f.WriteAt(data, from)
	return err
}

// read fills p from offset on; a block whose checksum is wrong is a *CorruptError.
func (m *image) read(p []byte, offset int64) error {
	return split(offset, int64(len(p)), func(e, from, to int64) error {
		s := m.stripe(e)
		s.RLock()
		defer s.RUnlock()
		part := p[from-offset : to-offset]
		low, high := from&^(Block-1), (to+Block-1)&^(Block-1)
		if low == from && high == to {
			return m.readBlocks(e, part, from)
		}
		b := make([]byte, high-low)
		if err := m.readBlocks(e, b, low); err != nil {
			return err
		}
		copy(part, b[from-low:])
		return nil
	})
}

// readBlocks reads whole blocks of one extent, pending pieces included, and verifies them. The stripe's lock is held.
func (m *image) readBlocks(e int64, b []byte, from int64) error {
	if _, err := m.file.ReadAt(b, from); err != nil {
		return fmt.Errorf("store: the image cannot be read at %d: %w", from, err)
	}
	for _, p := range m.stripe(e).pieces[e] {
		p.frame.overlay(b, from)
	}
	x := m.current(e)
	for at := from; len(b) > 0; at, b = at+Block, b[Block:] {
		if !x.block(at).matches(b[:Block]) {
			return &CorruptError{Offset: at}
		}
	}
	return nil
}

// current describes an extent with its pending pieces applied. The stripe's lock is held.
func (m *image) current(e int64) extent {
	x := m.extents[e]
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

// find returns the extents that satisfy a condition, in order.
func (m *image) find(wanted func(*extent) bool) (list []int64) {
	for e := range extentsIn(m.size.Load()) {
		s := m.stripe(e)
		s.RLock()
		if wanted(&m.extents[e]) {
			list = append(list, e)
		}
		s.RUnlock()
	}
	return list
}

// bounds returns the offsets at which an extent begins and ends.
func (m *image) bounds(e int64) (from, to int64) { return e * Extent, min((e+1)*Extent, m.size.Load()) }
