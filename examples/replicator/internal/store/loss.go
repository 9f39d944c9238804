package store

import (
	"fmt"
	"hash/crc32"
	"strings"
)

// loss is a set of reasons why a store may lack changes that it once reported durable.
type loss uint32

const (
	lostLog loss = 1 << iota
	lostIndex
	lostImage
	lostToRestore
)

// Lost explains why the store may lack changes that it once reported durable, or returns "". The owner must not vouch for such a copy
// until it has been resynced; Dirty(0) lists every extent that may hold data. The loss is remembered across restarts until ClearLost.
func (s *Store) Lost() string {
	s.superMu.Lock()
	defer s.superMu.Unlock()
	var reasons []string
	for i, text := range []string{
		"the log was salvaged", "the index was missing, damaged or stale", "the image was missing or truncated",
		"the directory was restored from a backup",
	} {
		if s.super.lost&(1<<i) != 0 {
			reasons = append(reasons, text)
		}
	}
	return strings.Join(reasons, "; ")
}

// ClearLost durably forgets the loss. Call it once the owner's own durable state accounts for it.
func (s *Store) ClearLost() error { return s.updateBoth(func(next *super) { next.lost = 0 }) }

// Unverified returns the number of blocks that Open accepted without a checksum to compare with: in an adopted image, under Config.Trust,
// or after a partial write in a version 1 log.
func (s *Store) Unverified() int64 { return s.unverified }

// Unreadable returns the extents that are known, without reading them, to contain a corrupt block.
func (s *Store) Unreadable() []int64 {
	return s.image.find(func(x *extent) bool { return x.damaged|x.unchecked != 0 })
}

// lose records a loss durably. It must precede any repair that would hide the evidence.
func (s *Store) lose(why loss) error { return s.updateSuper(func(next *super) { next.lost |= why }) }

// salvage returns cause, unless the configuration accepts a damaged log.
func (s *Store) salvage(cause error) error {
	if !s.cfg.Salvage {
		return cause
	}
	return s.lose(lostLog)
}

// indexIsStale reports whether the index is not the one that the last checkpoint wrote.
func (s *Store) indexIsStale() bool {
	if s.super.version == 1 || s.super.incarnation == 0 {
		return false // not stamped yet
	}
	return s.stamp.id != s.super.id || s.stamp.tail < s.super.tail || s.entries < s.super.entries
}

// audit looks for data in blocks that the index describes as zero, and marks them as unchecked and dirty. It reads all extents that have
// such blocks, or only those that were never written.
func (s *Store) audit(all bool) error {
	buffer := make([]byte, Extent)
	for _, r := range dataRanges(s.image.file, s.Size(), Extent) {
		for e := r.from / Extent; e < extentsIn(r.to); e++ {
			if x := s.image.extents.get(e); x.zero == 0 || x.dirt > 0 && !all {
				continue
			}
			if err := s.auditExtent(e, buffer); err != nil {
				return err
			}
		}
	}
	return nil
}

func (s *Store) auditExtent(e int64, buffer []byte) error {
	from, to := s.image.bounds(e)
	suspect, err := readEachBlock(s.image.file, buffer[:to-from], from)
	if err != nil && !isMediaError(err) {
		return fmt.Errorf("store: checking the image at %d: %w", from, err)
	}
	for at := from; at < to; at += Block {
		if !isZero(buffer[at-from:][:Block]) {
			suspect |= blockBit(at)
		}
	}
	entry := s.image.extents.get(e)
	if suspect &= entry.zero &^ entry.stale; suspect != 0 {
		x := s.image.extents.edit(e)
		x.zero, x.unchecked = x.zero&^suspect, x.unchecked|suspect
		x.changed(s.last.Sequence)
		s.touch(e)
	}
	return nil
}

// trustUnchecked computes checksums for the blocks that have none. Blocks that fail their checksum stay corrupt.
func (s *Store) trustUnchecked() error {
	b := make([]byte, Block)
	for _, e := range s.Unreadable() {
		x := s.image.extents.edit(e)
		for at, to := s.image.bounds(e); at < to; at += Block {
			if x.unchecked&blockBit(at) == 0 {
				continue
			}
			if _, err := s.image.file.ReadAt(b, at); isMediaError(err) {
				continue
			} else if err != nil {
				return fmt.Errorf("store: adopting the block at %d: %w", at, err)
			}
			x.setBlock(at, blockState{sum: crc32.Checksum(b, castagnoli), zero: isZero(b)})
			s.unverified++
			s.touch(e)
		}
	}
	return nil
}
