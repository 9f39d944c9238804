package store

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"slices"
)

// The index file has one entry per extent, and no entry crosses a sector boundary:
//
//	 0 magic  4 crc32c of the rest  8 newest record  16 block checksums, 4 bytes each
//	80 zero blocks  82 damaged blocks  84 unchecked blocks  86 stale blocks (bitmaps; always 0 in version 1)
//	88 the stamp (first entry only)
//
// Releases up to v0.7.0 ignore the stale blocks, and take them for corrupt. Close leaves none, unless it warns.
//
// An all-zero entry describes an extent that was never written.

const (
	magicIndex = 0x52594c49
	indexEntry = 128 // bytes
	perExtent  = Extent / Block
	allBlocks  = 1<<perExtent - 1
)

var zeroBlock [Block]byte
var zeroSum = crc32.Checksum(zeroBlock[:], castagnoli)

// extent describes the contents of one extent of the image file. Owner: stripe.mu.
type extent struct {
	dirt      uint64 // the newest record in it, durable or not; 0 only if it was never written
	sums      [perExtent]uint32
	zero      uint16 // blocks known to be zero, which a checksum alone cannot prove
	damaged   uint16 // blocks that were partly overwritten while corrupt
	unchecked uint16 // blocks whose checksum was lost
	stale     uint16 // zero blocks for which the file still has old data
	stored    bool   // counted in Store.entries
}

// blockState is what a block must contain.
type blockState struct {
	sum       uint32
	zero, bad bool
}

func (b blockState) matches(data []byte) bool {
	return !b.bad && crc32.Checksum(data, castagnoli) == b.sum
}

// blank describes an extent that was never written.
var blank = func() extent {
	x := extent{zero: allBlocks}
	for i := range x.sums {
		x.sums[i] = zeroSum
	}
	return x
}()

// blockBit returns the bit of the block at an image offset in its extent's bitmaps.
func blockBit(at int64) uint16 { return 1 << (at % Extent / Block) }

func (x *extent) block(at int64) blockState {
	bit := blockBit(at)
	return blockState{sum: x.sums[at%Extent/Block], zero: x.zero&bit != 0, bad: (x.damaged|x.unchecked)&bit != 0}
}

func (x *extent) setBlock(at int64, b blockState) {
	bit := blockBit(at)
	x.sums[at%Extent/Block] = b.sum
	x.zero, x.damaged, x.unchecked, x.stale = x.zero&^bit, x.damaged&^bit, x.unchecked&^bit, x.stale&^bit
	if b.bad {
		x.damaged |= bit
	} else if b.zero {
		x.zero |= bit
	}
}

// changed records that the extent was written as of a record.
func (x *extent) changed(sequence uint64) { x.dirt = max(x.dirt, sequence, 1) }

func (x *extent) encode(b []byte) {
	clear(b[:indexEntry])
	le.PutUint32(b, magicIndex)
	le.PutUint64(b[8:], x.dirt)
	for i, s := range x.sums {
		le.PutUint32(b[16+4*i:], s)
	}
	le.PutUint16(b[80:], x.zero)
	le.PutUint16(b[82:], x.damaged)
	le.PutUint16(b[84:], x.unchecked)
	le.PutUint16(b[86:], x.stale)
	le.PutUint32(b[4:], entrySum(b))
}

func entrySum(b []byte) uint32 { return crc32.Checksum(b[8:indexEntry], castagnoli) }

// decodeExtent parses an entry. A damaged entry yields an extent without checksums.
func decodeExtent(b []byte) (x extent, ok bool) {
	if [indexEntry]byte(b) == [indexEntry]byte{} {
		return blank, true
	}
	if le.Uint32(b) != magicIndex || le.Uint32(b[4:]) != entrySum(b) {
		return extent{unchecked: allBlocks, stored: true}, false
	}
	x = extent{dirt: le.Uint64(b[8:]), zero: le.Uint16(b[80:]), damaged: le.Uint16(b[82:]), unchecked: le.Uint16(b[84:])}
	for i := range x.sums {
		x.sums[i] = le.Uint32(b[16+4*i:])
	}
	x.stale, x.stored = le.Uint16(b[86:])&x.zero, x.dirt > 0
	return x, true
}

// stamp ties the index to its log, so that each file reveals when the other was replaced, rolled back or cut short.
type stamp struct {
	version uint64
	id      uint64 // super.id
	tail    uint64 // log position of the checkpoint that wrote the index
	durable uint64 // the log was durable at least up to here
}

// encode adds the stamp to an encoded entry.
func (t stamp) encode(b []byte) {
	for i, v := range [...]uint64{t.version, t.id, t.tail, t.durable} {
		le.PutUint64(b[88+8*i:], v)
	}
	le.PutUint32(b[4:], entrySum(b))
}

func decodeStamp(b []byte) stamp {
	return stamp{le.Uint64(b[88:]), le.Uint64(b[96:]), le.Uint64(b[104:]), le.Uint64(b[112:])}
}

func extentsIn(size int64) int64 { return (size + Extent - 1) / Extent }

func indexSize(size int64) int64 { return (extentsIn(size)*indexEntry + sector - 1) &^ (sector - 1) }

// readIndex loads the index, and returns the extents whose entries are damaged or unreadable. It skips the holes of the file.
func (s *Store) readIndex() (damaged []int64, err error) {
	buffer := make([]byte, longestIndex)
	for _, r := range dataRanges(s.index, extentsIn(s.Size())*indexEntry, sector) {
		for at := r.from; at < r.to; at += longestIndex {
			b := buffer[:min(longestIndex, r.to-at)]
			if err := s.readEntries(b, at); err != nil {
				return nil, err
			}
			for e := at / indexEntry; len(b) > 0; e, b = e+1, b[indexEntry:] {
				if !s.loadEntry(e, b[:indexEntry]) {
					damaged = append(damaged, e)
				}
			}
		}
	}
	return damaged, checkVersion("index", s.stamp.version)
}

// readEntries reads a part of the index. Sectors that the disk has lost are returned as invalid entries.
func (s *Store) readEntries(b []byte, at int64) error {
	if _, err := s.index.ReadAt(b, at); err == nil {
		return nil
	}
	for part := range slices.Chunk(b, sector) {
		if _, err := s.index.ReadAt(part, at); isMediaError(err) {
			copy(part, bytes.Repeat([]byte{0xff}, sector))
			for page := at &^ (Block - 1); page < at&^(Block-1)+Block && page < indexSize(s.Size()); page += sector {
				s.touched[page/sector] = true // the kernel has to read a page that is written only in part
			}
		} else if err != nil {
			return fmt.Errorf("store: reading the index: %w", err)
		}
		at += sector
	}
	return nil
}

// loadEntry puts an entry into the table, and reports whether it was valid.
func (s *Store) loadEntry(e int64, b []byte) bool {
	x, ok := decodeExtent(b)
	if ok && e == 0 {
		s.stamp = decodeStamp(b)
	}
	if x.stored {
		s.entries++
	}
	if x.stale != 0 {
		s.image.backlog.add(e)
		s.image.countUnzeroed(x.staleBytes())
	}
	if x != blank {
		*s.image.extents.edit(e) = x
	}
	return ok
}

// stampDurable records in the index how much of the log is durable. Without it, rot in the log's last entry would look like a write torn
// by a crash. It is not synced: an older value is still a valid lower bound.
func (s *Store) stampDurable(position uint64) error {
	s.stamp.durable = position
	s.stamp.encode(s.firstEntry[:])
	if _, err := s.index.WriteAt(s.firstEntry[:], 0); err != nil {
		return fmt.Errorf("store: stamping the index: %w", err)
	}
	return nil
}
