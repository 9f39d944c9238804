package store

import (
	"context"
	"fmt"
)

// This file appends changes to the log.

// wait returns the channel that is closed with the next piece of news.
func wait(news *chan struct{}) chan struct{} {
	if *news == nil {
		*news = make(chan struct{})
	}
	return *news
}

func tell(news *chan struct{}) {
	if *news != nil {
		close(*news)
		*news = nil
	}
}

// notify wakes one of the goroutines, unless it was woken already.
func notify(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// fail lets nothing more in. The first cause stays.
func (s *Store) fail(err error) {
	s.mu.Lock()
	if s.failed == nil {
		s.failed = err
	}
	err = s.failed
	tell(&s.progress)
	tell(&s.room)
	s.mu.Unlock()
	notify(s.syncer)
	s.press()
	s.news(0, err)
}

// press has the applier do at once what there is to do.
func (s *Store) press() { notify(s.hurry) }

// news tells who follows.
func (s *Store) news(durable uint64, failed error) {
	s.mu.Lock()
	follow := s.follow
	s.mu.Unlock()
	if follow != nil {
		follow(Mark(durable), failed)
	}
}

// change puts an entry into the line for the log. Sums are of the payload; nil: they are made here.
func (s *Store) change(ctx context.Context, e entry, payload []byte, sums []uint32) (Mark, error) {
	select {
	case s.turn <- struct{}{}: // whatever ctx says
	default:
		select {
		case s.turn <- struct{}{}:
		case <-ctx.Done():
			return 0, fmt.Errorf("store: write not accepted: %w", context.Cause(ctx))
		}
	}
	defer func() { <-s.turn }()
	if len(payload) > s.cfg.largest() {
		return 0, fmt.Errorf("store: write of %d bytes exceeds the log's limit of %d: %w", len(payload), s.cfg.largest(), ErrRange)
	}
	size := frameSize(len(payload))
	skip, err := s.makeRoom(ctx, &e, size)
	if err != nil {
		return 0, err
	}
	gap := entry{kind: kindSkip, volume: e.volume, position: e.position, incarnation: e.incarnation}
	e.position += uint64(skip)
	f := newFrame(e, payload, sums)
	if f.unaligned() {
		if ctx.Err() != nil && !s.prompt {
			return 0, fmt.Errorf("store: a partial block has to be read first: %w", context.Cause(ctx))
		}
		s.image.sealEdges(f)
		defer s.reportBadEdges(f.entry)
	}
	if !s.prompt {
		f.keep()
	}
	s.image.insert(f)
	if skip > 0 {
		s.enqueue(newFrame(gap, nil, nil), skip)
	}
	s.enqueue(f, size)
	if s.prompt {
		s.doNow()
	}
	return Mark(f.position + uint64(size)), nil
}

func (s *Store) reportBadEdges(e entry) {
	s.mu.Lock()
	report := s.damaged
	s.mu.Unlock()
	for i, at := range e.partialBlocks() {
		if report != nil && e.flags&(flagBadEdge<<i) != 0 {
			report(CorruptError{Offset: at})
		}
	}
}

// doNow does what the syncer and the applier do, with what is in line. The caller has the turn.
func (s *Store) doNow() {
	s.mu.Lock()
	batch, durable := s.toLog, s.durable
	s.toLog = nil
	s.mu.Unlock()
	err := s.writeBatch(batch, durable)
	if err == nil {
		err = s.applyBatch(batch)
	}
	if err != nil {
		s.fail(fmt.Errorf("%w: %w", ErrFailed, err))
		return
	}
	if !s.image.backlog.empty() {
		s.press()
	}
	durable = batch[len(batch)-1].end
	s.mu.Lock()
	s.durable = durable
	tell(&s.progress)
	s.mu.Unlock()
	s.news(durable, nil)
}

// makeRoom waits until the entry fits behind the head, and gives it its position. Skip is what is left of the ring before it, where it does
// not fit in front of the end.
func (s *Store) makeRoom(ctx context.Context, e *entry, size int) (skip int, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for {
		ring := uint64(s.cfg.Log)
		skip = 0
		if left := ring - s.head%ring; left < uint64(size) {
			skip = int(left)
		}
		fits := s.head+uint64(skip+size)-s.tail <= ring && (s.pending == 0 || s.pending+int64(size) <= s.cfg.Pending)
		switch {
		case s.closing:
			return 0, ErrClosed
		case s.failed != nil:
			return 0, s.failed
		case !s.follows(e):
			return 0, fmt.Errorf("store: (%d, %d) behind %v: %w", e.epoch, e.sequence, s.last, ErrOrder)
		case fits:
			e.position, e.incarnation = s.head, s.incarnation
			return skip, nil
		}
		more := wait(&s.room)
		s.mu.Unlock()
		s.press()
		select {
		case <-more:
			s.mu.Lock()
		case <-ctx.Done():
			s.mu.Lock()
			return 0, fmt.Errorf("store: no log space for the write: %w", context.Cause(ctx))
		}
	}
}

func (s *Store) follows(e *entry) bool {
	return !e.isRecord() || e.sequence == s.last.Sequence+1 && e.epoch >= s.last.Epoch
}

func (e *entry) isRecord() bool { return e.kind == kindRecord || e.kind == kindZero }

// enqueue puts a frame in line; size is what it takes of the log.
func (s *Store) enqueue(f *frame, size int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.toLog = append(s.toLog, f)
	f.end = f.position + uint64(size)
	s.head = f.end
	s.pending += int64(f.size())
	if s.pending > s.cfg.Pending/2 {
		notify(s.hurry)
	}
	if s.head > uint64(s.cfg.Log) {
		s.recent.prune(s.head - uint64(s.cfg.Log))
	}
	s.note(&f.entry, f.data, place{f.position, f})
	if !s.prompt {
		notify(s.syncer)
	}
}

// note keeps up with an entry. The lock is held.
func (s *Store) note(e *entry, payload []byte, at place) {
	switch {
	case e.isRecord():
		s.last = Position{e.epoch, e.sequence}
		s.recent.add(e.sequence, at)
	case e.kind == kindState:
		s.state = append([]byte(nil), payload...)
		if e.flags&flagReset != 0 {
			s.last = Position{e.epoch, e.sequence}
			s.recent = recent{}
		}
	}
}

// syncLog is the syncer: it makes durable what is in line, as much as there is, again and again.
func (s *Store) syncLog() {
	defer s.press()
	for {
		s.mu.Lock()
		var batch []*frame
		if !s.prompt { // or whoever has the turn takes them, also before this goroutine has looked for the first time
			batch, s.toLog = s.toLog, nil
		}
		durable := s.durable
		end := s.failed != nil || s.closing && len(batch) == 0
		s.drained = end
		s.mu.Unlock()
		if end {
			return
		}
		if len(batch) == 0 {
			<-s.syncer
			continue
		}
		s.makeDurable(batch, durable)
	}
}

// makeDurable writes frames into the log, of which so much is durable, and passes them on.
func (s *Store) makeDurable(batch []*frame, durable uint64) {
	if err := s.persist(func() error { return s.writeBatch(batch, durable) }); err != nil {
		s.fail(fmt.Errorf("%w: %w", ErrFailed, err))
		return
	}
	durable = batch[len(batch)-1].end
	s.mu.Lock()
	s.durable = durable
	s.toImage = append(s.toImage, batch...)
	tell(&s.progress)
	s.mu.Unlock()
	if !s.gathering.Swap(true) {
		s.lull.Reset(linger)
	}
	s.news(durable, nil)
}

const (
	longestRun = 1 << 20  // bytes that are written at once, copied behind each other
	wholeFrame = 64 << 10 // a frame of so many bytes is written from where it is
)

// writeBatch writes frames, small neighbors together, and makes them durable.
func (s *Store) writeBatch(batch []*frame, durable uint64) error {
	s.logMu.Lock()
	defer s.logMu.Unlock()
	run, from := s.run[:0], int64(0)
	flush := func() error {
		if len(run) == 0 {
			return nil
		}
		_, err := s.log.WriteAt(run, from)
		run = run[:0]
		return err
	}
	for _, f := range batch {
		at := s.where(f.position)
		if at != from+int64(len(run)) || len(run)+f.size() > longestRun || f.size() >= wholeFrame {
			if err := flush(); err != nil {
				return fmt.Errorf("store: the log cannot be written: %w", err)
			}
		}
		if f.size() >= wholeFrame {
			if err := s.writeLarge(f, at, durable); err != nil {
				return fmt.Errorf("store: a large entry of the log cannot be written: %w", err)
			}
			continue
		}
		if len(run) == 0 {
			from = at
		}
		run = f.appendTo(run, durable)
	}
	if err := flush(); err != nil {
		return fmt.Errorf("store: the end of the log cannot be written: %w", err)
	}
	s.run = run
	if err := s.log.Sync(); err != nil {
		return fmt.Errorf("store: syncing the log: %w", err)
	}
	return nil
}

// writeLarge writes a frame from where its data are: only its first and its last sector are put together.
func (s *Store) writeLarge(f *frame, at int64, durable uint64) error {
	var ends [2][sector]byte
	f.encode(ends[0][:], durable)
	whole := copy(ends[0][headerBytes:], f.data)
	rest := whole + (len(f.data)-whole)&^(sector-1)
	copy(ends[1][:], f.data[rest:])
	for _, part := range [][]byte{ends[0][:], f.data[whole:rest], ends[1][:f.size()-sector-(rest-whole)]} {
		if _, err := s.log.WriteAt(part, at); err != nil {
			return err
		}
		at += int64(len(part))
	}
	return nil
}
