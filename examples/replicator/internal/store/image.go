package store

import (
	"fmt"
	"iter"
	"sync"
	"sync/atomic"

	"railyard/examples/replicator/internal/diskwatch"
)

const stripes = 64

// image is the plain file, and the changes that wait to be written into it.
//
// Invariant: a read of an extent returns the file overlaid by the extent's pieces, in order. What the file holds under a piece does not
// matter, so it is written without a lock.
type image struct {
	file    File
	watch   *diskwatch.Watch
	size    atomic.Int64
	extents table
	stripes [stripes]stripe
	bad     *badBlocks
	backlog backlog

	unzeroed atomic.Int64 // bytes of stale blocks, and of pieces of zeroes
}

// stripe guards every sixty-fourth extent.
type stripe struct {
	// A reader holds this lock while it waits for the disk. It keeps pieces from being retired, but not from being added.
	sync.RWMutex

	mu     sync.Mutex        // never held during I/O; it also guards the stripe's entries of image.extents
	pieces map[int64][]piece // Owner: mu; by extent, in the order of the log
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

// zeroBytes returns the length of a piece of zeroes, and 0 for any other.
func (p piece) zeroBytes() int64 {
	if p.frame.zeroes() {
		return p.to - p.from
	}
	return 0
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

// eachStripe calls do for each stripe that a frame touches, with its first extent there. It visits a stripe once, and goes
// downward, so that it does not trail a sequential reader and wait for each of its reads.
func (m *image) eachStripe(f *frame, do func(s *stripe, first int64)) {
	if f.length == 0 {
		return
	}
	first, last := f.offset/Extent, (f.offset+f.length-1)/Extent
	for e := min(last, first+stripes-1); e >= first; e-- {
		do(m.stripe(e), e)
	}
}

// piecesFrom yields the frame's pieces in one stripe, from an extent on.
func (f *frame) piecesFrom(first int64) iter.Seq2[int64, piece] {
	return func(yield func(int64, piece) bool) {
		for e, end := first, f.offset+f.length; e*Extent < end; e += stripes {
			if !yield(e, piece{f, max(f.offset, e*Extent), min(end, (e+1)*Extent)}) {
				return
			}
		}
	}
}

// insert makes a frame visible to reads. It never waits for the disk.
func (m *image) insert(f *frame) {
	m.eachStripe(f, func(s *stripe, first int64) {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.pieces == nil {
			s.pieces = make(map[int64][]piece)
		}
		for e, p := range f.piecesFrom(first) {
			if f.kind == kindZero && m.extents.unwritten(e) {
				continue // or every extent would get an index entry as soon as mkfs discards the volume
			}
			s.pieces[e] = append(s.pieces[e], p)
			m.extents.edit(e).changed(f.sequence)
			m.countUnzeroed(p.zeroBytes())
		}
	})
}

// writeFrame writes the oldest frame into the file, except for whole blocks of zeroes (see zero.go). After an error it can be called
// again.
func (m *image) writeFrame(f *frame) error {
	if err := m.zeroStaleEdges(f); err != nil {
		return err
	}
	if f.zeroes() {
		return m.trimEdges(f)
	}
	return m.write(piece{f, f.offset, f.offset + f.length})
}

// retire moves the pieces of a frame that is in the file to the index.
func (m *image) retire(f *frame, touched func(e int64)) {
	m.eachStripe(f, func(s *stripe, first int64) {
		s.Lock()
		defer s.Unlock()
		s.mu.Lock()
		defer s.mu.Unlock()
		for e, p := range f.piecesFrom(first) {
			m.bad.written(e, p)
			pending := s.pieces[e]
			if len(pending) == 0 || pending[0].frame != f {
				continue
			}
			x := m.extents.edit(e)
			before := x.staleBytes() + p.zeroBytes()
			x.record(p)
			m.countUnzeroed(x.staleBytes() - before)
			if x.stale != 0 && f.zeroes() {
				m.backlog.add(e)
			}
			touched(e)
			if len(pending) > 1 {
				s.pieces[e] = pending[1:]
			} else {
				delete(s.pieces, e)
			}
		}
	})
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

// current describes an extent with its pending pieces applied, and returns those. Their data last while the stripe is locked for reading.
func (m *image) current(e int64) (x extent, pending []piece) {
	s := m.stripe(e)
	s.mu.Lock()
	defer s.mu.Unlock()
	x, pending = m.extents.get(e), s.pieces[e]
	for _, p := range pending {
		x.record(p)
	}
	return x, pending
}

// record applies a piece to the entry. A fill of zeroes may repair a hole that has rotted, so it makes even zero blocks stale.
func (x *extent) record(p piece) {
	clean := x.zero &^ x.stale
	if p.frame.kind == kindHole {
		clean = 0
	}
	for at := p.from &^ (Block - 1); at < p.to; at += Block {
		x.setBlock(at, p.frame.block(at))
		if p.frame.zeroes() {
			x.stale |= x.zero & blockBit(at) &^ clean
		}
	}
}

// hole reports whether an extent is all zero, as of the newest changes.
func (m *image) hole(e int64) bool {
	x, _ := m.current(e)
	return x.zero == allBlocks
}

// find returns the extents that satisfy a condition, in order. The condition must be false for a blank extent.
func (m *image) find(wanted func(*extent) bool) (list []int64) {
	var x extent
	for e := range m.extents.paged() {
		x, _ = m.current(e)
		if wanted(&x) {
			list = append(list, e)
		}
	}
	return list
}

// bounds returns the offsets at which an extent begins and ends.
func (m *image) bounds(e int64) (from, to int64) { return e * Extent, min((e+1)*Extent, m.size.Load()) }
