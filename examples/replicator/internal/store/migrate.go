package store

import (
	"fmt"
	"hash/crc32"
)

// Version is the format version that this package writes. Version 1 had no version field, index stamp, block bitmaps or edge checksums.
//
// Migration rewrites index entries in a form that is valid in both versions, and commits by writing a superblock. After a crash before
// that, it starts over.
const Version = 2

func checkVersion(file string, version uint64) error {
	if version > Version {
		return fmt.Errorf("%w: the %s has version %d, and this release reads up to %d", ErrVersion, file, version, Version)
	}
	return nil
}

// migrateIndex converts the entries of extents that no record has touched. Version 1 left adopted data clean, so resyncs skipped it.
func (s *Store) migrateIndex() {
	for e := range s.image.extents.paged() {
		x := s.image.extents.edit(e)
		if x.dirt > 0 || *x == blank {
			continue
		}
		if x.sums == blank.sums {
			*x = blank // audit verifies this
		} else {
			x.changed(0)
		}
		s.touch(e)
	}
}

// migrateEdges supplies the edge checksums that a version 1 entry lacks. A block is verified if it matches the index before or after the
// write, or if the log holds all of its data. Otherwise the write reached the image before the crash, and nothing is left to compare
// with: the block is accepted, as version 1 did, and counted in Unverified.
func (s *Store) migrateEdges(f *frame) error {
	b := make([]byte, Block)
	for i, at := range f.partialBlocks() {
		if _, err := s.image.file.ReadAt(b, at); err != nil {
			return fmt.Errorf("store: migrating the block at %d: %w", at, err)
		}
		want := s.image.extents.edit(at / Extent).block(at)
		verified := want.matches(b)
		if !verified && want.zero && s.super.lost == 0 {
			clear(b)
			if _, err := s.image.file.WriteAt(b, at); err != nil {
				return fmt.Errorf("store: rebuilding the block at %d: %w", at, err)
			}
			verified = true
		}
		f.overlay(b, at)
		if !verified && !want.matches(b) {
			s.unverified++
		}
		f.edges[i] = crc32.Checksum(b, castagnoli)
	}
	return nil
}
