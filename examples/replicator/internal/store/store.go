package store

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"sync"
	"sync/atomic"
	"time"
)

// Position is the epoch and the number of a record. The zero Position: no record.
type Position struct{ Epoch, Sequence uint64 }

// Record is a client's write.
type Record struct {
	Epoch, Sequence uint64   // the epoch never falls, and the sequence is the last one and 1
	ID              uint64   // as the client's side names it
	Offset, Length  int64    // bytes; a record of none only takes its number
	Zero            bool     // the range is zero, and Data is nil
	Data            []byte   // of Length bytes; the store keeps none of it
	Sums            []uint32 // of Data, from who had them first (see Sums); nil: they are made here
}

// Mark is a place in the log: a change is durable once everything up to its mark is.
type Mark uint64

// State is what the owner wants to be kept beside the records.
type State struct {
	Data  []byte    // at most 65408 bytes
	Reset *Position // records go on behind this one; earlier ones are not loaded any more
}

// Store is one copy of a volume.
//
// Owner: fields below mu are mu's. Where two goroutines are said to own a field, one writes and the other reads.
type Store struct {
	cfg        Config
	log, index File
	image      *image

	turn        chan struct{} // of changes: who has put something in may decide what comes next
	prompt      bool          // the files are memory: who has the turn does everything, and the goroutines only see to the end
	syncer      chan struct{} // something to do; room for one notice
	lull        *time.Timer   // ends when the applier has let changes gather for long enough
	gathering   atomic.Bool   // it runs
	hurry       chan struct{} // for the applier, where there is no time for that; room for one notice
	stop        chan struct{} // closed by Close
	work        sync.WaitGroup
	run         []byte // Owner: who writes the log; small entries go from there, together
	incarnation uint64
	touched     map[int64]bool   // Owner: Open, then the applier: sectors of the index that are not on the disk
	place       appliedPosition  // Owner: Open, then the applier
	stamp       stamp            // Owner: Open, then the applier
	firstEntry  [indexEntry]byte // Owner: Open, then the applier: the index entry that carries the stamp, as last written
	entries     uint64           // Owner: Open, then the applier: written extents in the index file
	unverified  int64            // set by Open

	retries         bool // set by Open: writes are repeated until they succeed
	imageSyncFailed bool // Owner: the applier
	upkeep          upkeep

	growMu    sync.Mutex
	allocated int64 // Owner: growMu; the size that the files have room for

	// logMu is held from a write of the log to its sync. The kernel reports a failed writeback once, and it must reach the right writer.
	logMu   sync.Mutex
	superMu sync.Mutex
	super   super // Owner: Open, then superMu: the newest on disk

	mu      sync.Mutex
	failed  error
	closing bool
	drained bool   // the syncer has ended
	head    uint64 // where the next change goes
	durable uint64
	tail    uint64
	last    Position
	state   []byte
	toLog   []*frame
	toImage []*frame
	pending int64 // bytes, of frames that are not in the image
	recent  recent
	follow  func(Mark, error)
	damaged func(CorruptError)
	progress,
	room chan struct{} // closed, and forgotten, when something has become durable, and when there is more room; nil: nobody waits
}

// appliedPosition is how far the image has come.
type appliedPosition struct {
	position uint64
	last     Position
	state    []byte
}

// Last returns the position of the newest record.
func (s *Store) Last() Position {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.last
}

// Sequence returns the number of the newest record.
func (s *Store) Sequence() uint64 { return s.Last().Sequence }

// Epoch returns the epoch of the newest record.
func (s *Store) Epoch() uint64 { return s.Last().Epoch }

// State returns what was saved last; the caller leaves it as it is.
func (s *Store) State() []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.state
}

// Append takes a record, and returns when it is durable. Where ctx ends first, it may become so all the same.
func (s *Store) Append(ctx context.Context, r Record) error {
	mark, err := s.AppendMemory(ctx, r)
	if err != nil {
		return err
	}
	return s.Wait(ctx, mark)
}

// AppendMemory takes a record, which reads see from then on. It waits only for room, and where ctx has ended for nothing at all. The error
// is ErrOrder, ErrRange, ErrFailed, ErrClosed or ctx's; then the record was not taken.
func (s *Store) AppendMemory(ctx context.Context, r Record) (Mark, error) {
	e := entry{
		kind: kindRecord, epoch: r.Epoch, volume: s.cfg.Volume, sequence: r.Sequence, id: r.ID, offset: r.Offset, length: r.Length,
	}
	if r.Zero {
		e.kind = kindZero
	}
	if !r.Zero && int64(len(r.Data)) != r.Length || r.Zero && len(r.Data) != 0 || !s.within(r.Offset, r.Length) {
		return 0, fmt.Errorf("store: %d bytes at %d, with %d bytes of data: %w", r.Length, r.Offset, len(r.Data), ErrRange)
	}
	return s.change(ctx, e, r.Data, r.Sums)
}

// Fill sets an extent (its last block may be the image's last) as of a record that need not be this store's. It takes part in the order of
// changes, but is no record. Nil or all-zero data make the extent a hole.
func (s *Store) Fill(ctx context.Context, extent int64, at uint64, data []byte) (Mark, error) {
	return s.FillExtent(ctx, extent, at, data, 0)
}

// Save keeps a state. It takes part in the order of changes.
func (s *Store) Save(ctx context.Context, state State) (Mark, error) {
	if len(state.Data) > min(maxState, s.cfg.largest()) {
		return 0, fmt.Errorf("store: a state of %d bytes: %w", len(state.Data), ErrRange)
	}
	e := entry{kind: kindState, volume: s.cfg.Volume}
	if state.Reset != nil {
		e.flags, e.epoch, e.sequence = flagReset, state.Reset.Epoch, state.Reset.Sequence
	}
	return s.change(ctx, e, state.Data, nil)
}

// Wait returns when everything up to a mark is durable.
func (s *Store) Wait(ctx context.Context, mark Mark) error {
	for {
		s.mu.Lock()
		done, failed, more := s.durable >= uint64(mark), s.failed, wait(&s.progress)
		s.mu.Unlock()
		switch {
		case done:
			return nil
		case failed != nil:
			return failed
		}
		select {
		case <-more:
		case <-ctx.Done():
			return fmt.Errorf("store: durability of the write is unknown: %w", context.Cause(ctx))
		}
	}
}

// Sync returns when everything that was taken before is durable.
func (s *Store) Sync(ctx context.Context) error {
	s.mu.Lock()
	head := s.head
	s.mu.Unlock()
	return s.Wait(ctx, Mark(head))
}

// Follow has somebody told each time that more is durable, and up to where, and when the store has failed. That happens in the goroutine
// that writes the log, and holds it up: who is told waits for nothing.
func (s *Store) Follow(tell func(durable Mark, failed error)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.follow = tell
}

// FollowDamage has report called for each block that a change leaves corrupt, because it overwrites a corrupt block in part. Report must
// not wait for the store.
func (s *Store) FollowDamage(report func(CorruptError)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.damaged = report
}

// Durable returns the mark up to which everything is durable.
func (s *Store) Durable() Mark {
	s.mu.Lock()
	defer s.mu.Unlock()
	return Mark(s.durable)
}

// Read fills p with the bytes from offset on, as of the newest changes. The error for a damaged or unreadable block wraps a
// *CorruptError.
func (s *Store) Read(p []byte, offset int64) error {
	_, err := s.read(p, offset, thorough)
	return err
}

// TryRead is Read for a caller that can get a bad block from another copy, and returns how many bytes are good. It asks the disk for a
// bad sector once: the blocks that were read together with it count as unreadable until they are rewritten, or Read finds them good.
func (s *Store) TryRead(p []byte, offset int64) (n int, err error) { return s.read(p, offset, hasty) }

func (s *Store) read(p []byte, offset int64, how effort) (n int, err error) {
	if !s.within(offset, int64(len(p))) {
		return 0, fmt.Errorf("store: a read of %d bytes at %d: %w", len(p), offset, ErrRange)
	}
	return s.image.read(p, offset, how)
}

// Dirty returns the extents in which something has changed behind the record with the number, in their order; some perhaps for no reason.
func (s *Store) Dirty(since uint64) []int64 {
	return s.image.find(func(x *extent) bool { return x.dirt > since })
}

// Sum returns the crc32c (Castagnoli) of an extent as of the newest changes.
func (s *Store) Sum(extent int64) (uint32, error) {
	if extent < 0 || extent >= extentsIn(s.Size()) {
		return 0, fmt.Errorf("store: there is no extent %d: %w", extent, ErrRange)
	}
	from, to := s.image.bounds(extent)
	b := make([]byte, to-from)
	if err := s.Read(b, from); err != nil {
		return 0, err
	}
	return crc32.Checksum(b, castagnoli), nil
}

// Scrub reads every extent of Occupied, and reports each block that is damaged or unreadable, once. It ends with ctx.
func (s *Store) Scrub(ctx context.Context, report func(CorruptError)) error {
	s.image.bad.dropCopies()
	b := make([]byte, Extent)
	for _, e := range s.Occupied() {
		from, to := s.image.bounds(e)
		if err := ctx.Err(); err != nil {
			return fmt.Errorf("store: scrub stopped at %d of %d bytes: %w", from, s.Size(), err)
		}
		bad, _, err := s.ReadUnverified(e, b[:to-from])
		if err != nil {
			return err
		}
		for at := from; at < to; at += Block {
			if bad&blockBit(at) != 0 {
				report(CorruptError{Offset: at})
			}
		}
	}
	return nil
}

// Load returns the record with the number, where the log still has it.
func (s *Store) Load(sequence uint64) (r Record, found bool, err error) {
	var e entry
	var data []byte
	s.mu.Lock()
	x, found := s.recent.find(sequence)
	if x.frame != nil { // copied now: once it is in the image its memory serves another
		e, data = x.frame.entry, bytes.Clone(x.frame.data)
	}
	s.mu.Unlock()
	if !found {
		return r, false, nil
	}
	if x.frame == nil {
		op := s.cfg.Watch.Begin()
		e, data, err = s.readFrame(x.position)
		s.cfg.Watch.End(op)
	}
	if errors.Is(err, errNoFrame) || err == nil && e.sequence != sequence {
		return r, false, nil // the ring has come round meanwhile
	}
	if err != nil {
		return r, false, err
	}
	r = Record{Epoch: e.epoch, Sequence: e.sequence, ID: e.id, Offset: e.offset, Length: e.length, Zero: e.kind == kindZero}
	if !r.Zero {
		r.Data = data
	}
	return r, true, nil
}

// Close makes everything durable, in the image too, and closes the files. It returns an error if the store had failed, or if
// the image still has the old data of trimmed blocks after 10 s of zeroing them.
func (s *Store) Close() error {
	s.growMu.Lock()
	defer s.growMu.Unlock()
	s.turn <- struct{}{}
	s.mu.Lock()
	closed := s.closing
	s.closing = true
	s.mu.Unlock()
	<-s.turn
	if closed {
		return ErrClosed
	}
	close(s.stop)
	notify(s.syncer)
	s.work.Wait()
	err := s.failed
	if err == nil && s.allocated > s.Size() {
		err = s.resizeFiles(s.Size()) // a stopped node's image is exactly the volume
	}
	if err == nil {
		err = s.checkPlain()
	}
	s.fail(ErrClosed) // wakes the callers that still wait for log space
	return errors.Join(err, s.image.file.Close(), s.log.Close(), s.index.Close())
}

func (s *Store) within(offset, length int64) bool {
	return offset >= 0 && length >= 0 && offset <= s.Size() && length <= s.Size()-offset
}

// recent knows where the records of the log lie that have not been overwritten.
type recent struct {
	first uint64 // the number of list[0]
	list  []place
}

type place struct {
	position uint64
	frame    *frame // until it is in the image
}

func (r *recent) find(sequence uint64) (place, bool) {
	if sequence < r.first || sequence-r.first >= uint64(len(r.list)) {
		return place{}, false
	}
	return r.list[sequence-r.first], true
}

func (r *recent) add(sequence uint64, p place) {
	if len(r.list) == 0 {
		r.first = sequence
	}
	r.list = append(r.list, p)
}

// settle forgets the frame of a record that is in the image.
func (r *recent) settle(sequence uint64) {
	if _, ok := r.find(sequence); ok {
		r.list[sequence-r.first].frame = nil
	}
}

// prune forgets records that begin before a position.
func (r *recent) prune(position uint64) {
	n := 0
	for n < len(r.list) && r.list[n].position < position {
		n++
	}
	r.first, r.list = r.first+uint64(n), r.list[n:]
}
