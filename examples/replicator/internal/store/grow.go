package store

import (
	"context"
	"errors"
	"fmt"
	"syscall"
)

// Size returns the current size of the volume in bytes.
func (s *Store) Size() int64 { return s.image.size.Load() }

// CanGrow checks a new size against the limits and the free space. It changes nothing, so the space may be gone by the time of Grow;
// see Reserve.
func (s *Store) CanGrow(size int64) error {
	s.growMu.Lock()
	defer s.growMu.Unlock()
	return s.canGrow(size)
}

func (s *Store) canGrow(size int64) error {
	if size%Block != 0 || size > maxSize {
		return fmt.Errorf("store: size %d is not a multiple of %d up to %d: %w", size, Block, int64(maxSize), ErrRange)
	}
	need := size - s.allocated + indexSize(size) - indexSize(s.allocated)
	if f, ok := s.image.file.(interface{ free() int64 }); ok && need > f.free() {
		return fmt.Errorf("store: growing needs %d MiB, and %d MiB are free: %w", need>>20, f.free()>>20, syscall.ENOSPC)
	}
	return nil
}

// Reserve allocates the space for growing to size, without changing the volume. It replaces an earlier reservation, so the current size
// releases one. So do Close and a crash.
func (s *Store) Reserve(size int64) error {
	s.growMu.Lock()
	defer s.growMu.Unlock()
	return s.allocate(max(size, s.Size()))
}

// allocate gives the files the length for a volume of size bytes, or leaves them as they were. The caller holds growMu.
func (s *Store) allocate(size int64) error {
	if size == s.allocated {
		return nil
	}
	if err := s.canGrow(size); err != nil {
		return err
	}
	if err := s.updateBoth(func(next *super) { next.growing = true }); err != nil {
		return err
	}
	if err := s.resizeFiles(size); err != nil {
		return errors.Join(fmt.Errorf("store: allocating %d bytes: %w", size, err), s.resizeFiles(s.allocated))
	}
	s.allocated = size
	return nil
}

// Grow durably extends the volume with zeroes, and allocates the space unless it is reserved. It does nothing if the volume is already
// that large. It may run concurrently with reads and changes. If there is no space, the store keeps working at its old size.
func (s *Store) Grow(ctx context.Context, size int64) error {
	s.growMu.Lock()
	defer s.growMu.Unlock()
	if size <= s.Size() {
		return nil
	}
	if err := errors.Join(ctx.Err(), s.canGrow(size)); err != nil {
		return err
	}
	if err := s.allocate(max(size, s.allocated)); err != nil {
		return err
	}
	commit := func() error {
		return s.updateBoth(func(next *super) { next.size, next.growing = size, size < s.allocated })
	}
	if err := s.cfg.Watch.Retry(func() bool { return ctx.Err() != nil }, commit); err != nil {
		s.fail(fmt.Errorf("%w: %w", ErrFailed, err))
		return err
	}
	s.image.size.Store(size)
	return nil
}

func (s *Store) resizeFiles(size int64) error {
	if err := resize(s.image.file, size); err != nil {
		return err
	}
	return resize(s.index, indexSize(size))
}
