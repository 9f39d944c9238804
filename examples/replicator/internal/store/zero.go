package store

import (
	"fmt"
	"maps"
	"math/bits"
	"slices"
)

// A trim takes one sector of the log, but may keep the file system busy for minutes. So it only changes the index, which marks the
// blocks that held data as stale: they read as zero, whatever the file has. The applier then zeroes them a run at a time, between
// the writes that have come meanwhile. A write to a stale block saves that work. Nothing depends on it (upkeep.go).

// One call of the file system locks the file, and costs more with each byte and with each separate piece of data.
const (
	longestZero = 32 << 20 // bytes of a run
	mostPieces  = 64       // of stale blocks in a run
	longestGap  = 1 << 20  // bytes between two of them

	mostZeroed = 4096 // runs between two checkpoints
)

// backlog finds the stale blocks, in passes from the start of the image to its end. Owner: Open, then the applier.
type backlog struct {
	pages  []int64        // of the table, in order: what is left of this pass
	at     int64          // the offset that it has reached
	later  map[int64]bool // pages for the next pass
	zeroed []byteRange    // since the image was synced; see syncImage
}

const pageBytes = pageExtents * Extent

// add notes that an extent has stale blocks.
func (b *backlog) add(e int64) {
	if b.later == nil {
		b.later = make(map[int64]bool)
	}
	b.later[e/pageExtents] = true
}

func (b *backlog) empty() bool { return len(b.pages)+len(b.later) == 0 }

func (x *extent) staleBytes() int64 { return int64(bits.OnesCount16(x.stale)) * Block }

// setStale replaces the stale blocks of an entry, whose stripe is locked.
func (m *image) setStale(x *extent, blocks uint16) {
	before := x.staleBytes()
	x.stale = blocks
	m.countUnzeroed(x.staleBytes() - before)
}

// countUnzeroed adds to image.unzeroed. Most writes add nothing, and need not contend for it.
func (m *image) countUnzeroed(bytes int64) {
	if bytes != 0 {
		m.unzeroed.Add(bytes)
	}
}

// inFile returns the index entry of an extent, without its pending pieces.
func (m *image) inFile(e int64) extent {
	s := m.stripe(e)
	s.mu.Lock()
	defer s.mu.Unlock()
	return m.extents.get(e)
}

// firstStale returns the offset of the next stale block, or false if there is none.
func (m *image) firstStale() (at int64, found bool) {
	b := &m.backlog
	for !b.empty() {
		if len(b.pages) == 0 {
			b.pages, b.at, b.later = slices.Sorted(maps.Keys(b.later)), 0, nil
		}
		end := (b.pages[0] + 1) * pageBytes
		for b.at = max(b.at, end-pageBytes); b.at < end; b.at = (b.at/Extent + 1) * Extent {
			if stale := m.inFile(b.at/Extent).stale &^ (blockBit(b.at) - 1); stale != 0 {
				return b.at/Extent*Extent + int64(bits.TrailingZeros16(stale))*Block, true
			}
		}
		b.pages = b.pages[1:]
	}
	return 0, false
}

// staleRun returns what one call should zero from a stale block on. The run spans blocks that are zero anyway.
func (m *image) staleRun(from int64) byteRange {
	run, pieces := byteRange{from, from}, 1
	x := m.inFile(from / Extent)
	for at := from; at < min(from+longestZero, run.to+longestGap, m.size.Load()); at += Block {
		if at%Extent == 0 {
			x = m.inFile(at / Extent)
		}
		if x.zero&blockBit(at) == 0 {
			break
		}
		if x.stale&blockBit(at) == 0 {
			continue
		}
		if at > run.to {
			pieces++
		}
		if pieces > mostPieces {
			break
		}
		run.to = at + Block
	}
	return run
}

// zeroStale zeroes the next run of stale blocks, if there is one. After an error it can be called again.
func (m *image) zeroStale(touched func(e int64)) error {
	from, found := m.firstStale()
	if !found {
		return nil
	}
	run := m.staleRun(from)
	if err := m.zero(run); err != nil {
		return err
	}
	m.backlog.zeroed = append(m.backlog.zeroed, run)
	m.backlog.at = run.to
	return split(run.from, run.to-run.from, func(e, from, to int64) error {
		s := m.stripe(e)
		s.mu.Lock()
		defer s.mu.Unlock()
		if x := m.extents.lookup(e); x != nil && x.stale != 0 {
			m.setStale(x, x.stale&^blockBits(from, int(to-from)))
			touched(e)
		}
		return nil
	})
}

func (m *image) zero(r byteRange) error {
	if err := m.file.Zero(r.from, r.to-r.from); err != nil {
		return fmt.Errorf("store: zeroing the image at %d: %w", r.from, err)
	}
	return nil
}

// zeroStaleEdges zeroes the stale blocks that a frame covers in part, because the rest of them is going to be read from the file.
func (m *image) zeroStaleEdges(f *frame) error {
	for _, at := range f.partialBlocks() {
		if m.inFile(at/Extent).stale&blockBit(at) == 0 {
			continue
		}
		if _, err := m.file.WriteAt(zeroBlock[:], at); err != nil {
			return fmt.Errorf("store: zeroing the block at %d: %w", at, err)
		}
		m.backlog.zeroed = append(m.backlog.zeroed, byteRange{at, at + Block})
	}
	return nil
}

// trimEdges zeroes a trim's part of the blocks that it does not cover.
func (m *image) trimEdges(f *frame) error {
	for _, at := range f.partialBlocks() {
		if err := m.write(piece{f, max(at, f.offset), min(at+Block, f.offset+f.length)}); err != nil {
			return err
		}
	}
	return nil
}

// rezero repeats the zeroing of whole blocks that a failed sync has discarded. Those that have been written since are zeroed at once,
// because the log has only a part of some. The others become stale again.
func (m *image) rezero(r byteRange, touched func(e int64)) error {
	return split(r.from, r.to-r.from, func(e, from, to int64) error {
		written := m.markStale(e, blockBits(from, int(to-from)), touched)
		for at := from; at < to && written != 0; at += Block {
			if written&blockBit(at) == 0 {
				continue
			}
			if _, err := m.file.WriteAt(zeroBlock[:], at); err != nil {
				return fmt.Errorf("store: zeroing the block at %d: %w", at, err)
			}
		}
		return nil
	})
}

// markStale marks those of an extent's blocks that are zero, and returns the others. It skips an extent that was never written.
func (m *image) markStale(e int64, blocks uint16, touched func(e int64)) (written uint16) {
	s := m.stripe(e)
	s.mu.Lock()
	defer s.mu.Unlock()
	if m.extents.unwritten(e) {
		return 0
	}
	x := m.extents.edit(e)
	m.setStale(x, x.stale|blocks&x.zero)
	m.backlog.add(e)
	touched(e)
	return blocks &^ x.zero
}
