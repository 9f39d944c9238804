package store

import (
	"errors"
	"fmt"
	"syscall"
)

// readError is a block that the disk failed to read. It is repaired like one with a wrong checksum.
type readError struct {
	block *CorruptError
	cause error
}

func (e *readError) Error() string {
	return fmt.Sprintf("store: the block at %d cannot be read: %v", e.block.Offset, e.cause)
}

func (e *readError) Unwrap() []error { return []error{e.block, e.cause} }

// isMediaError reports whether err is how Linux reports data that the disk or the file system has lost.
func isMediaError(err error) bool {
	return errors.Is(err, syscall.EIO) || errors.Is(err, syscall.EBADMSG) || errors.Is(err, syscall.EILSEQ)
}

// persist runs a write. With Config.Watch it repeats the write until it succeeds or the store is closed. Open does not wait for the
// disk, and neither does a store in memory, whose callers do the writing themselves.
func (s *Store) persist(write func() error) error {
	if !s.retries {
		return write()
	}
	return s.cfg.Watch.Retry(s.isClosing, write)
}

func (s *Store) isClosing() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.closing
}

// syncImage makes the image durable. When a sync fails, Linux marks the pages clean although they were not written, and the next sync
// succeeds without them. A retry therefore first writes everything since the last checkpoint again.
func (s *Store) syncImage() error {
	if s.imageSyncFailed {
		if err := s.rewriteImage(); err != nil {
			return err
		}
	}
	err := s.image.file.Sync()
	if s.imageSyncFailed = err != nil; err != nil {
		return fmt.Errorf("store: syncing the image: %w", err)
	}
	s.image.backlog.zeroed = nil
	return nil
}

// rewriteImage copies the applied entries of the log into the image. It locks reads out, because blocks go back in time meanwhile.
func (s *Store) rewriteImage() error {
	for i := range s.image.stripes {
		s.image.stripes[i].Lock()
		defer s.image.stripes[i].Unlock()
	}
	for _, r := range s.image.backlog.zeroed { // what was written there later is in the log
		if err := s.image.rezero(r, s.touch); err != nil {
			return err
		}
	}
	for at := s.tail; at < s.place.position; {
		e, data, err := s.readFrame(at)
		if err != nil {
			return err
		}
		if e.length > 0 {
			if err := s.rewriteFrame(newFrame(e, data, nil)); err != nil {
				return err
			}
		}
		at = s.after(&e)
	}
	return nil
}

func (s *Store) rewriteFrame(f *frame) error {
	end := f.offset + f.length
	if !f.zeroes() {
		return s.image.write(piece{f, f.offset, end})
	}
	if err := s.image.trimEdges(f); err != nil {
		return err
	}
	return s.image.rezero(byteRange{(f.offset + Block - 1) &^ (Block - 1), end &^ (Block - 1)}, s.touch)
}

// after returns the position that follows an entry of the log.
func (s *Store) after(e *entry) uint64 {
	if ring := uint64(s.cfg.Log); e.kind == kindSkip {
		return e.position + ring - e.position%ring
	}
	return e.position + uint64(e.size())
}
