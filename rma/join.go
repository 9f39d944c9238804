package rma

import (
	"slices"

	"railyard/internal/base/cause"
)

// A joined region is several blocks of one size that peers address as if they lay end to end. The wire knows nothing of that. Each chunk
// and each get needs contiguous memory at the target, so the initiator cuts its pieces at the blocks' boundaries, which it learns from the
// Ref. The target refuses a range that crosses one.

// Join registers several ranges of a region's memory, of length bytes each, under one key. Peers address them end to end, in the order of
// offsets. Applications use actors.Pool.Join. Revoke the result before its parent.
//
// Unless there is only one range, the result is not contiguous: its Bytes returns nil, and Slice, Read and Write fail for a range that
// crosses from one into the next. Errors are those of [Region.Sub], ErrOverlap, and ErrTooLarge for more than MaxPieces ranges.
func (r *Region) Join(offsets []uint64, length uint64, rights Rights) (*Region, error) {
	switch {
	case len(offsets) == 1:
		return r.Sub(offsets[0], length, rights)
	case len(offsets) == 0 || length == 0:
		return nil, ErrEmptyRegion
	case len(offsets) > MaxPieces:
		return nil, cause.Reword(ErrTooLarge, "%d blocks, the limit is %d", len(offsets), MaxPieces)
	}
	blocks := make([][]byte, len(offsets))
	for i, offset := range offsets {
		block, ok := r.Slice(offset, length)
		if !ok {
			return nil, ErrBounds
		}
		blocks[i] = block
	}
	sorted := slices.Sorted(slices.Values(offsets))
	for i := 1; i < len(sorted); i++ {
		if sorted[i]-sorted[i-1] < length {
			return nil, cause.Reword(ErrOverlap, "two blocks share memory")
		}
	}
	return r.table.register(&Region{blocks: blocks, table: r.table, parent: r.Parent()}, rights)
}

// sliceOfBlock is Slice for a range within the bounds of a joined region.
func (r *Region) sliceOfBlock(offset, length uint64) ([]byte, bool) {
	if length == 0 {
		return nil, true
	}
	size := uint64(len(r.blocks[0]))
	start := offset % size
	if length > size-start {
		return nil, false
	}
	return r.blocks[offset/size][start : start+length : start+length], true
}

// cutAtBlocks divides pieces that are within the bounds of a joined region's key, so that each lies in one block.
func cutAtBlocks(key Key, pieces []Piece) ([]Piece, error) {
	size := key.length / uint64(key.blocks)
	cut := make([]Piece, 0, len(pieces))
	for _, p := range pieces {
		for len(p.Data) > 0 {
			n := min(uint64(len(p.Data)), size-p.Offset%size)
			cut = append(cut, Piece{Offset: p.Offset, Data: p.Data[:n]})
			p = Piece{Offset: p.Offset + n, Data: p.Data[n:]}
		}
	}
	if len(cut) > MaxPieces {
		return nil, cause.Reword(ErrTooLarge, "%d pieces after cutting at the ends of blocks, the limit is %d", len(cut), MaxPieces)
	}
	return cut, nil
}
