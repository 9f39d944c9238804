package store

import (
	"context"
	"errors"
	"fmt"
)

// Hole reports whether an extent is known to be all zero, as of the newest changes. It does not read the image.
func (s *Store) Hole(extent int64) bool {
	if extent < 0 || extent >= extentsIn(s.Size()) {
		return false
	}
	stripe := s.image.stripe(extent)
	stripe.RLock()
	defer stripe.RUnlock()
	return s.image.current(extent).zero == allBlocks
}

// Allocated returns the extents that are not holes, in order.
func (s *Store) Allocated() (list []int64) {
	for e := range extentsIn(s.Size()) {
		if !s.Hole(e) {
			list = append(list, e)
		}
	}
	return list
}

// ReadExtent reads an extent that may be damaged. Bit i of bad is set if block i is corrupt; such blocks are zero in p. Want holds the
// checksum that each block should have, or 0 if that is unknown.
func (s *Store) ReadExtent(extent int64, p []byte) (bad uint16, want [Extent / Block]uint32, err error) {
	from, to := s.image.bounds(extent)
	if extent < 0 || extent >= extentsIn(s.Size()) || int64(len(p)) != to-from {
		return 0, want, fmt.Errorf("store: reading %d bytes of extent %d: %w", len(p), extent, ErrRange)
	}
	stripe := s.image.stripe(extent)
	stripe.RLock()
	defer stripe.RUnlock()
	err = s.image.readBlocks(extent, p, from)
	if err != nil && !errors.Is(err, ErrCorrupt) {
		return 0, want, err
	}
	x := s.image.current(extent)
	for at := from; at < to; at += Block {
		state, data := x.block(at), p[at-from:][:Block]
		if !state.bad {
			want[(at-from)/Block] = state.sum
		}
		if err != nil && !state.matches(data) {
			bad |= blockBit(at)
			clear(data)
		}
	}
	return bad, want, nil
}

// FillExtent is Fill from a copy that may be damaged: the blocks in the bitmap bad stay unreadable until they are overwritten.
func (s *Store) FillExtent(ctx context.Context, extent int64, at uint64, data []byte, bad uint16) (Mark, error) {
	from, to := s.image.bounds(extent)
	if extent < 0 || extent >= extentsIn(s.Size()) || data != nil && int64(len(data)) != to-from {
		return 0, fmt.Errorf("store: filling extent %d with %d bytes: %w", extent, len(data), ErrRange)
	}
	e := entry{kind: kindFill, volume: s.cfg.Volume, sequence: at, id: uint64(bad), offset: from, length: to - from}
	if isZero(data) {
		e.kind, data = kindHole, nil
	}
	return s.change(ctx, e, data, nil)
}

// FillBlock is Fill for the one block at an offset. Its neighbors keep their data and their checksums.
func (s *Store) FillBlock(ctx context.Context, offset int64, at uint64, data []byte) (Mark, error) {
	if offset%Block != 0 || len(data) != Block || !s.within(offset, Block) {
		return 0, fmt.Errorf("store: filling the block at %d with %d bytes: %w", offset, len(data), ErrRange)
	}
	return s.change(ctx, entry{kind: kindFill, volume: s.cfg.Volume, sequence: at, offset: offset, length: Block}, data, nil)
}
