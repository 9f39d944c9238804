package store

import (
	"errors"
	"fmt"
	"hash/crc32"
)

// The log file begins with two places for a super, which are written in turn, so that one is always whole.
const (
	magicSuperV1 = 0x52594c53
	magicSuper   = 0x52594c56 // followed by a version at offset 72; differs so that version 1 readers refuse it
	superBytes   = 64 << 10   // of one place
	superHead    = 128        // of it, without the state
	maxState     = superBytes - superHead
	ringStart    = 2 * superBytes
)

// super says where the log begins, and what was true there.
type super struct {
	generation  uint64 // of supers: the larger counts
	incarnation uint64
	volume      uint64
	size, ring  int64 // bytes, of the image and of the log
	tail        uint64
	last        Position
	state       []byte

	version uint64
	id      uint64 // random; the index's stamp repeats it
	origin  int64  // the size before any Grow
	entries uint64 // written extents in the index, at least
	lost    loss
	growing bool // the image and the index may be longer than size
}

// matches checks a configuration against the stored volume.
func (s *super) matches(cfg *Config) error {
	switch {
	case s.volume != cfg.Volume:
		return fmt.Errorf("%w: it has a different name", ErrMismatch)
	case cfg.Size < s.origin || cfg.Size > s.size && !cfg.MayHaveGrown:
		return fmt.Errorf("%w: its size is %d bytes, not %d", ErrMismatch, s.size, cfg.Size)
	case s.ring != cfg.Log:
		return fmt.Errorf("%w: its log size is %d bytes, not %d", ErrMismatch, s.ring, cfg.Log)
	}
	return nil
}

// encode returns whole sectors. The first super of a store has no state, and so is one sector, which is written or not.
func (s *super) encode() []byte {
	b := make([]byte, (superHead+len(s.state)+sector-1)&^(sector-1))
	le.PutUint32(b, magicSuper)
	le.PutUint32(b[4:], uint32(len(s.state)))
	for i, v := range []uint64{
		s.generation, s.incarnation, s.volume, uint64(s.size), uint64(s.ring), s.tail, s.last.Epoch, s.last.Sequence,
		s.version, s.id, uint64(s.origin), s.entries, uint64(s.lost),
	} {
		le.PutUint64(b[8+8*i:], v)
	}
	if s.growing {
		b[112] = 1
	}
	copy(b[superHead:], s.state)
	le.PutUint32(b[superHead-4:], superSum(b, len(s.state)))
	return b
}

func superSum(b []byte, state int) uint32 {
	sum := crc32.Checksum(b[:superHead-4], castagnoli)
	return crc32.Update(sum, castagnoli, b[superHead:superHead+state])
}

// decodeSuper reads one place. None: nobody has ever written there.
func decodeSuper(b []byte) (s super, none bool, err error) {
	none = true
	for _, x := range b {
		if x != 0 {
			none = false
			break
		}
	}
	if none {
		return s, true, nil
	}
	state := int(le.Uint32(b[4:]))
	known := le.Uint32(b) == magicSuper || le.Uint32(b) == magicSuperV1
	if !known || state > maxState || superHead+state > len(b) || superSum(b, state) != le.Uint32(b[superHead-4:]) {
		return s, false, fmt.Errorf("store: invalid superblock: %w", ErrCorruptLog)
	}
	n := func(i int) uint64 { return le.Uint64(b[8+8*i:]) }
	s = super{
		generation: n(0), incarnation: n(1), volume: n(2), size: int64(n(3)), ring: int64(n(4)), tail: n(5),
		last: Position{n(6), n(7)}, state: append([]byte(nil), b[superHead:superHead+state]...),
		version: n(8), id: n(9), origin: int64(n(10)), entries: n(11), lost: loss(n(12)), growing: b[112] != 0,
	}
	if le.Uint32(b) == magicSuperV1 {
		s.version, s.origin = 1, s.size
	}
	return s, false, checkVersion("log", s.version)
}

// readSuper returns the newest super; none where the log is new.
func readSuper(log File) (best super, none bool, err error) {
	found, empty := false, 0
	for place := range int64(2) {
		b := make([]byte, superBytes)
		_, unread := readEachBlock(log, b, place*superBytes)
		if unread != nil && !isMediaError(unread) {
			return best, false, fmt.Errorf("store: reading the log header: %w", unread)
		}
		s, none, e := decodeSuper(b)
		switch {
		case none && unread != nil:
			err = fmt.Errorf("%w: reading its header: %w", ErrCorruptLog, unread)
		case none:
			empty++
		case errors.Is(e, ErrVersion):
			return best, false, e
		case e != nil:
			err = e
		case !found || s.generation > best.generation:
			best, found = s, true
		}
	}
	if found {
		return best, false, nil
	}
	return best, empty == 2, err
}

// writeSuper makes a super durable.
func writeSuper(log File, s *super) error {
	b, at := s.encode(), int64(s.generation%2)*superBytes
	_, err := log.WriteAt(b, at)
	if isMediaError(err) { // an unreadable page can only be replaced as a whole
		_, err = log.WriteAt(append(b, make([]byte, superBytes-len(b))...), at)
	}
	if err != nil {
		return fmt.Errorf("store: writing the log header: %w", err)
	}
	if err := log.Sync(); err != nil {
		return fmt.Errorf("store: syncing the log header: %w", err)
	}
	return nil
}

// updateSuper durably replaces the older superblock with a changed copy of the newer one.
func (s *Store) updateSuper(change func(next *super)) error {
	s.superMu.Lock()
	defer s.superMu.Unlock()
	next := s.super
	next.generation++
	change(&next)
	s.logMu.Lock()
	defer s.logMu.Unlock()
	if err := writeSuper(s.log, &next); err != nil {
		return err
	}
	s.super = next
	return nil
}

// updateBoth changes both superblocks, for facts that replay could not restore if the newer one were damaged.
func (s *Store) updateBoth(change func(next *super)) error {
	if err := s.updateSuper(change); err != nil {
		return err
	}
	return s.updateSuper(change)
}
