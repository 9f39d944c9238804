package store

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"
)

// Size returns the current size of the volume in bytes.
func (s *Store) Size() int64 { return s.image.size.Load() }

// CanGrow checks a new size against the limits and the free space. It changes nothing.
func (s *Store) CanGrow(size int64) error {
	if size%Block != 0 || size > maxSize {
		return fmt.Errorf("store: size %d is not a multiple of %d up to %d: %w", size, Block, int64(maxSize), ErrRange)
	}
	need := size - s.Size() + indexSize(size) - indexSize(s.Size())
	if f, ok := s.image.file.(interface{ free() int64 }); ok && need > f.free() {
		return fmt.Errorf("store: growing needs %d MiB, and %d MiB are free: %w", need>>20, f.free()>>20, syscall.ENOSPC)
	}
	return nil
}

// Grow durably extends the volume with zeroes, and allocates the space. It does nothing if the volume is already that large. It may run
// concurrently with reads and changes. If there is no space, the store keeps working at its old size.
func (s *Store) Grow(ctx context.Context, size int64) error {
	s.growMu.Lock()
	defer s.growMu.Unlock()
	old := s.Size()
	if size <= old {
		return nil
	}
	if err := errors.Join(ctx.Err(), s.CanGrow(size)); err != nil {
		return err
	}
	if err := s.updateSuper(func(next *super) { next.growing = true }); err != nil {
		return err
	}
	if err := s.resizeFiles(size); err != nil {
		return errors.Join(fmt.Errorf("store: growing to %d bytes: %w", size, err), s.resizeFiles(old))
	}
	if err := s.updateBoth(func(next *super) { next.size, next.growing = size, false }); err != nil {
		s.fail(fmt.Errorf("%w: %w", ErrFailed, err))
		return err
	}
	s.image.grow(size)
	return nil
}

func (s *Store) resizeFiles(size int64) error {
	if err := resize(s.image.file, size); err != nil {
		return err
	}
	return resize(s.index, indexSize(size))
}

func (m *image) grow(size int64) {
	extents := slices.Repeat([]extent{blankExtent()}, int(extentsIn(size)))
	for i := range m.stripes {
		m.stripes[i].Lock()
	}
	copy(extents, m.extents)
	m.extents = extents
	m.size.Store(size)
	for i := range m.stripes {
		m.stripes[i].Unlock()
	}
}
