package store

import (
	"bytes"
	"hash/crc32"
	"iter"
)

// A write may cover its first and last block only in part. The checksums of these edge blocks are computed from verified bytes before the
// write is logged, and are stored in its log entry. Replay therefore never has to trust what it finds in the image.

func (e *entry) unaligned() bool { return e.length > 0 && (e.offset|e.length)%Block != 0 }

func (e *entry) covers(at int64) bool { return at >= e.offset && at+Block <= e.offset+e.length }

// partialBlocks yields the index in entry.edges and the offset of each edge block.
func (e *entry) partialBlocks() iter.Seq2[int, int64] {
	return func(yield func(int, int64) bool) {
		first, last := e.offset&^(Block-1), (e.offset+e.length-1)&^(Block-1)
		if e.length == 0 || !e.covers(first) && !yield(0, first) {
			return
		}
		if last != first && !e.covers(last) {
			yield(1, last)
		}
	}
}

// overlay applies the frame to b, which holds the image from offset at, and returns the part that it changed.
func (f *frame) overlay(b []byte, at int64) []byte {
	from, to := max(at, f.offset), min(at+int64(len(b)), f.offset+f.length)
	if from >= to {
		return nil
	}
	part := b[from-at : to-at]
	if f.zeroes() {
		clear(part)
	} else {
		copy(part, f.data[from-f.offset:])
	}
	return part
}

// block returns the state in which the frame leaves the block at an offset.
func (f *frame) block(at int64) blockState {
	n := at/Block - f.offset/Block
	switch {
	case !f.isRecord() && uint16(f.id)&blockBit(at) != 0:
		return blockState{sum: f.edges[0], bad: true}
	case !f.covers(at):
		i := min(n, 1)
		return blockState{sum: f.edges[i], bad: f.flags&(flagBadEdge<<i) != 0}
	case f.zeroes():
		return blockState{sum: zeroSum, zero: true}
	}
	return blockState{sum: f.blocks[n], zero: f.blocks[n] == zeroSum && isZero(f.data[at-f.offset:][:Block])}
}

// sealEdges computes a new frame's edge checksums. A corrupt or unreadable block stays corrupt. The caller has the turn.
func (m *image) sealEdges(f *frame) {
	b := make([]byte, Block)
	f.flags |= flagEdges
	for i, at := range f.partialBlocks() {
		_, err := m.read(b, at, thorough)
		part := f.overlay(b, at)
		if err != nil || !f.zeroes() && crc32.Checksum(part, castagnoli) != f.blocks[at/Block-f.offset/Block] {
			f.flags |= flagBadEdge << i
			continue
		}
		f.edges[i] = crc32.Checksum(b, castagnoli)
	}
}

func isZero(b []byte) bool { return len(b) == 0 || b[0] == 0 && bytes.Equal(b[1:], b[:len(b)-1]) }
