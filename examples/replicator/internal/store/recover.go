package store

import (
	"errors"
	"fmt"
	"math/rand/v2"
)

// recover replays the log into the image, and starts a new incarnation. Damaged lists the extents whose index entries were unreadable.
func (s *Store) recover(damaged []int64) error {
	var lost loss
	if s.indexIsStale() {
		lost |= lostIndex
	}
	if s.cfg.Restored {
		lost |= lostToRestore
	} else if s.cfg.Salvage && !s.cfg.Trust && s.super.incarnation > 0 {
		// After a power loss nothing says how far the log reached, so a log that has lost its end looks complete.
		lost |= lostLog
	}
	if lost != 0 {
		if err := s.lose(lost); err != nil {
			return err
		}
	}
	if err := s.log.Sync(); err != nil { // a killed process may have left entries in the page cache only
		return fmt.Errorf("store: syncing the log before replay: %w", err)
	}
	migrating, created := s.super.version == 1, s.super.incarnation == 0
	if migrating {
		s.migrateIndex()
	}
	s.last, s.state = s.super.last, s.super.state
	s.place = appliedPosition{position: s.super.tail, last: s.super.last, state: s.super.state}
	r := replay{store: s, incarnation: s.super.incarnation}
	if err := r.run(); err != nil {
		return err
	}
	for _, e := range damaged {
		s.image.extents.edit(e).changed(s.last.Sequence)
		s.touch(e)
	}
	if migrating || created || s.super.lost != 0 {
		if err := s.audit(s.super.lost != 0); err != nil {
			return err
		}
	}
	if s.cfg.Trust && len(s.image.find(func(x *extent) bool { return x.unchecked != 0 })) > 0 {
		if err := s.lose(lostIndex); err != nil { // if a better copy turns up, it must win
			return err
		}
	}
	if s.cfg.Trust || created && s.super.lost == 0 {
		if err := s.trustUnchecked(); err != nil {
			return err
		}
	}
	if migrating {
		s.super.version, s.super.id = Version, rand.Uint64()
	}
	s.super.incarnation++ // it is durable with the checkpoint, before any entry has it
	s.incarnation = s.super.incarnation
	s.head, s.durable = s.place.position, s.place.position
	s.stamp = stamp{version: Version, id: s.super.id, durable: s.durable}
	if err := s.checkpoint(); err != nil {
		return err
	}
	return s.updateSuper(func(*super) {}) // the spare copy must not keep an older version or incarnation
}

// replay writes entries of the log into the image once more.
type replay struct {
	store       *Store
	incarnation uint64 // of the entry before: it never falls
}

func (r *replay) run() error {
	s := r.store
	ring := uint64(s.cfg.Log)
	for s.place.position-s.super.tail < ring {
		at := s.place.position
		e, data, err := s.readFrame(at)
		if err == nil && !r.continues(&e) {
			err = errNoFrame
		}
		if errors.Is(err, errNoFrame) {
			break
		}
		if isMediaError(err) {
			s.place.last, s.place.state = s.last, s.state
			return s.salvage(fmt.Errorf("%w: %w", ErrCorruptLog, err))
		}
		if err != nil {
			return err
		}
		if err := r.apply(&e, data); err != nil {
			return err
		}
		r.incarnation = e.incarnation
		s.note(&e, data, place{position: at})
		s.place.position = s.after(&e)
	}
	s.place.last, s.place.state = s.last, s.state
	return r.checkEnd()
}

// continues reports whether an entry is what comes next, and not something that an earlier crash has left behind.
func (r *replay) continues(e *entry) bool {
	s := r.store
	fits := e.kind == kindState || s.within(e.offset, e.length)
	return fits && e.of(s.cfg.Volume) && e.incarnation >= r.incarnation && s.follows(e)
}

func (r *replay) apply(e *entry, data []byte) error {
	s := r.store
	if e.kind == kindState || e.kind == kindSkip {
		return nil
	}
	f := newFrame(*e, data, nil)
	if f.unaligned() && f.flags&flagEdges == 0 {
		if err := s.migrateEdges(f); err != nil {
			return err
		}
	}
	if f.kind == kindZero && f.length > 0 && (s.super.lost != 0 || s.super.version == 1) { // the index may not know of all data
		if err := s.image.zero(byteRange{f.offset, f.offset + f.length}); err != nil {
			return err
		}
	}
	s.image.insert(f)
	return s.applyFrame(f)
}

// checkEnd looks for evidence that the log was once durable beyond its end: the index's stamp, or a later entry.
func (r *replay) checkEnd() error {
	s := r.store
	end, limit := s.place.position, s.super.tail+uint64(s.cfg.Log)
	short := func(durable uint64) error {
		return s.salvage(fmt.Errorf("store: the log ends at %d, but was durable up to %d: %w", end, durable, ErrCorruptLog))
	}
	if s.stamp.id == s.super.id && s.stamp.durable > end {
		return short(s.stamp.durable)
	}
	b := make([]byte, sector)
	for at := end + sector; at < limit; at += sector {
		if _, err := s.log.ReadAt(b, s.where(at)); isMediaError(err) {
			continue // it is beyond the end, and is only evidence
		} else if err != nil {
			return fmt.Errorf("store: the log cannot be searched: %w", err)
		}
		e, err := decodeHeader(b)
		if err == nil && e.position == at && e.of(s.cfg.Volume) && e.incarnation >= r.incarnation && e.durable > end {
			return short(e.durable)
		}
	}
	return nil
}

// where returns the file offset of a position in the log.
func (s *Store) where(position uint64) int64 { return ringStart + int64(position%uint64(s.cfg.Log)) }

// readFrame reads the entry at a position. errNoFrame: there is none that is whole.
func (s *Store) readFrame(position uint64) (e entry, data []byte, err error) {
	at := s.where(position)
	room := ringStart + s.cfg.Log - at
	head := make([]byte, headerBytes)
	if _, err := s.log.ReadAt(head, at); err != nil {
		return e, nil, fmt.Errorf("store: the log cannot be read at %d: %w", position, err)
	}
	e, err = decodeHeader(head)
	if err != nil || e.position != position || int64(e.size()) > room {
		return e, nil, errNoFrame
	}
	data = make([]byte, e.payload)
	if _, err := s.log.ReadAt(data, at+headerBytes); err != nil {
		return e, nil, fmt.Errorf("store: the log's entry at %d cannot be read: %w", position, err)
	}
	if sumOf(Sums(data, e.offset)) != e.sum {
		return e, nil, errNoFrame
	}
	return e, data, nil
}
