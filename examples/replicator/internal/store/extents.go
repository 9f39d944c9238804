package store

import (
	"context"
	"fmt"
	"hash/crc32"
	"slices"
)

// Hole reports whether an extent is known to be all zero, as of the newest changes. It does not read the image.
func (s *Store) Hole(extent int64) bool {
	return extent >= 0 && extent < extentsIn(s.Size()) && s.image.hole(extent)
}

// Allocated returns the extents that are not holes, in order.
func (s *Store) Allocated() []int64 {
	return s.image.find(func(x *extent) bool { return x.zero != allBlocks })
}

// Occupied returns the extents that are worth checking, in order: those of Allocated, and the holes for which the file system has data.
func (s *Store) Occupied() []int64 {
	list := s.Allocated()
	for _, r := range dataRanges(s.image.file, s.Size(), Extent) {
		for e := r.from / Extent; e < extentsIn(r.to); e++ {
			if s.Hole(e) {
				list = append(list, e)
			}
		}
	}
	slices.Sort(list)
	return slices.Compact(list)
}

// ReadExtent reads an extent that may be damaged. Bit i of bad is set if block i is corrupt or unreadable; such blocks are zero in p.
// Want holds the checksum that each block should have, or 0 if that is unknown.
func (s *Store) ReadExtent(extent int64, p []byte) (bad uint16, want [Extent / Block]uint32, err error) {
	bad, want, err = s.ReadUnverified(extent, p)
	for i := range perExtent {
		if bad&(1<<i) != 0 {
			clear(p[i*Block:][:Block])
		}
	}
	return bad, want, err
}

// ReadUnverified is ReadExtent, but leaves in p whatever the disk holds for the bad blocks. Another copy's checksum may yet confirm it.
// For a block whose own checksum was lost, want is that of its bytes, so that an equal block in another copy can confirm it.
// A bad block that the index records as zero is zero in p, so it can be repaired even if it is bad in every copy.
func (s *Store) ReadUnverified(extent int64, p []byte) (bad uint16, want [Extent / Block]uint32, err error) {
	return s.readUnverified(extent, p, thorough)
}

// TryReadUnverified is ReadUnverified that treats bad sectors as TryRead does.
func (s *Store) TryReadUnverified(extent int64, p []byte) (bad uint16, want [Extent / Block]uint32, err error) {
	return s.readUnverified(extent, p, hasty)
}

func (s *Store) readUnverified(extent int64, p []byte, how effort) (bad uint16, want [Extent / Block]uint32, err error) {
	from, to := s.image.bounds(extent)
	if extent < 0 || extent >= extentsIn(s.Size()) || int64(len(p)) != to-from {
		return 0, want, fmt.Errorf("store: reading %d bytes of extent %d: %w", len(p), extent, ErrRange)
	}
	r := s.image.readBlocks(extent, p, from, how)
	for i := range len(p) / Block {
		bit := uint16(1) << i
		if r.bad&r.want.zero&bit != 0 && r.want.dirt > 0 { // a blank entry proves nothing: it may have been wiped
			clear(p[i*Block:][:Block])
		}
		switch {
		case r.want.unchecked&bit == 0:
			want[i] = r.want.sums[i]
		case r.unreadable&bit == 0:
			want[i] = crc32.Checksum(p[i*Block:][:Block], castagnoli)
		}
	}
	return r.bad, want, nil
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

// FillBadBlock is FillBlock for a block that stays unreadable. It records the checksum that the block should have, by which a good copy
// can be recognized later.
func (s *Store) FillBadBlock(ctx context.Context, offset int64, at uint64, data []byte, want uint32) (Mark, error) {
	if offset%Block != 0 || len(data) != Block || !s.within(offset, Block) {
		return 0, fmt.Errorf("store: marking the block at %d with %d bytes: %w", offset, len(data), ErrRange)
	}
	e := entry{kind: kindFill, flags: flagEdges, sequence: at, id: uint64(blockBit(offset)), offset: offset, length: Block}
	e.edges[0] = want
	return s.change(ctx, e, data, nil)
}
