package store

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"time"
)

// This file writes durable log entries into the image, and advances the log's tail.

// applyLog is the applier. It ends when the syncer has ended and nothing is left.
func (s *Store) applyLog() {
	for {
		s.mu.Lock()
		batch, drained, failed := s.toImage, s.drained, s.failed
		s.toImage = nil
		s.mu.Unlock()
		if failed != nil {
			return // what is durable is replayed
		}
		if drained {
			s.upkeep.beginStop()
		}
		busy, err := s.applySome(batch)
		if err == nil && !busy && drained {
			err = s.checkpoint()
		}
		switch {
		case err != nil:
			s.fail(fmt.Errorf("%w: %w", ErrFailed, err))
			return
		case len(batch) > 0 && !drained && s.zeroingDue(): // zeroing keeps the disk from the log, so writers get a turn
			s.lull.Reset(linger)
			s.rest()
		case busy:
		case drained:
			return
		default:
			s.rest()
		}
	}
}

// applySome applies a batch, and then zeroes one run of stale blocks, so that neither waits long for the other. It reports whether
// there was anything to do.
func (s *Store) applySome(batch []*frame) (busy bool, err error) {
	if s.prompt { // the applier's fields belong to whoever has the turn
		s.turn <- struct{}{}
		defer func() { <-s.turn }()
	}
	if len(batch) > 0 {
		err = s.applyBatch(batch)
	}
	if err != nil || !s.zeroingDue() {
		return len(batch) > 0, err
	}
	s.zeroNext()
	if len(s.image.backlog.zeroed) >= mostZeroed {
		err = s.checkpoint()
	}
	return true, err
}

// linger is how long the applier lets changes gather. Waking it for each one would slow the writes down.
const linger = 25 * time.Millisecond

// rest waits until changes have gathered, or a writer needs log space.
func (s *Store) rest() {
	select {
	case <-s.hurry:
	case <-s.lull.C:
	case <-s.upkeep.retry:
		s.upkeep.retry = nil
	}
	s.gathering.Store(false) // first: for what comes from here on it runs again
}

func (s *Store) applyBatch(batch []*frame) error {
	if err := s.persist(func() error { return s.stampDurable(batch[len(batch)-1].end) }); err != nil {
		return err
	}
	var dirty writeback
	for i, f := range batch {
		if err := s.applyFrame(f); err != nil {
			return err
		}
		if dirty.add(f); dirty.bytes >= longestRun || i == len(batch)-1 {
			dirty.begin(s.image)
		}
		s.place.note(f)
		s.mu.Lock()
		s.pending -= int64(f.size())
		if f.isRecord() {
			s.recent.settle(f.sequence)
		}
		tell(&s.room)
		s.mu.Unlock()
		f.free()
		if s.place.position-s.tail >= uint64(s.cfg.Log)/2 {
			if err := s.checkpoint(); err != nil {
				return err
			}
		}
	}
	return nil
}

// writeback is the data that are only in the image's page cache. Leaving them all to the checkpoint would delay the log's syncs, and
// starting them one by one would wake the device for each.
type writeback struct {
	span  byteRange
	bytes int64
}

func (w *writeback) add(f *frame) {
	if f.length == 0 || f.zeroes() {
		return
	}
	if w.bytes == 0 {
		w.span.from = f.offset
	}
	w.span = byteRange{min(w.span.from, f.offset), max(w.span.to, f.offset+f.length)}
	w.bytes += f.length
}

// begin starts writing them to the disk.
func (w *writeback) begin(m *image) {
	if early, ok := m.file.(Early); ok && w.bytes > 0 {
		defer m.watch.End(m.watch.Begin())
		early.Begin(w.span.from, w.span.to-w.span.from)
	}
	*w = writeback{}
}

// applyFrame brings the oldest inserted frame into the image. Each operation has a deadline of its own.
func (s *Store) applyFrame(f *frame) error {
	if f.length == 0 {
		return nil
	}
	if err := s.persist(func() error { return s.image.writeFrame(f) }); err != nil {
		return err
	}
	s.image.retire(f, s.touch)
	return nil
}

// touch notes that an extent's entry has to be written.
func (s *Store) touch(e int64) { s.touched[e*indexEntry/sector] = true }

func (p *appliedPosition) note(f *frame) {
	p.position = f.end
	switch {
	case f.isRecord():
		p.last = Position{f.epoch, f.sequence}
	case f.kind == kindState:
		p.state = bytes.Clone(f.data)
		if f.flags&flagReset != 0 {
			p.last = Position{f.epoch, f.sequence}
		}
	}
}

// checkpoint makes durable what is in the image, and lets the tail of the log come after it.
func (s *Store) checkpoint() error {
	if err := s.persist(s.syncImage); err != nil {
		return err
	}
	s.stamp.tail = s.place.position
	s.touch(0)
	if err := s.persist(s.writeIndex); err != nil {
		return err
	}
	advance := func(next *super) {
		next.tail, next.last, next.state, next.entries = s.place.position, s.place.last, s.place.state, s.entries
	}
	if err := s.persist(func() error { return s.updateSuper(advance) }); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.tail = s.place.position
	tell(&s.room)
	return nil
}

// longestIndex is how many bytes of the index are written at once.
const longestIndex = 64 << 10

// writeIndex writes the sectors that have changed, neighbors together.
func (s *Store) writeIndex() error {
	changed := slices.Sorted(maps.Keys(s.touched))
	for len(changed) > 0 {
		n := 1
		for n < len(changed) && changed[n] == changed[0]+int64(n) && n < longestIndex/sector {
			n++
		}
		if _, err := s.index.WriteAt(s.indexOf(changed[0], n), changed[0]*sector); err != nil {
			return fmt.Errorf("store: the index cannot be written: %w", err)
		}
		changed = changed[n:]
	}
	if len(s.touched) > 0 {
		if err := s.index.Sync(); err != nil {
			return fmt.Errorf("store: syncing the index: %w", err)
		}
	}
	clear(s.touched)
	return nil
}

// indexOf encodes n sectors of the index from one on.
func (s *Store) indexOf(first int64, n int) []byte {
	const entries = sector / indexEntry
	b := make([]byte, n*sector)
	for i := range int64(n * entries) {
		e := first*entries + i
		if e >= extentsIn(s.Size()) {
			break
		}
		stripe := s.image.stripe(e)
		stripe.mu.Lock()
		x := s.image.extents.get(e)
		if x.dirt > 0 && !x.stored {
			s.image.extents.edit(e).stored = true
			s.entries++
		}
		x.encode(b[i*indexEntry:])
		stripe.mu.Unlock()
	}
	if first == 0 {
		s.stamp.encode(b)
		copy(s.firstEntry[:], b)
	}
	return b
}
