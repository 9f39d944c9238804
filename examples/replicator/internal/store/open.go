package store

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"time"
)

// Open opens a store, creating it if there are no files, and replays the log into the image. A store of an older format version is
// migrated; a newer one is refused with ErrVersion. Check Lost afterwards.
func Open(cfg Config) (*Store, error) {
	cfg, err := cfg.complete()
	if err != nil {
		return nil, err
	}
	s := &Store{
		cfg: cfg, touched: make(map[int64]bool), image: &image{watch: cfg.Watch, bad: newBadBlocks()}, stop: make(chan struct{}),
		turn: make(chan struct{}, 1), syncer: make(chan struct{}, 1), hurry: make(chan struct{}, 1), lull: time.NewTimer(linger),
	}
	if err := s.load(); err != nil {
		for _, f := range []File{s.image.file, s.log, s.index} {
			if f != nil {
				_ = f.Close()
			}
		}
		return nil, err
	}
	log, ok := s.log.(Memory)
	s.prompt = ok && log.IsMemory()
	s.retries, s.allocated = cfg.Watch != nil && !s.prompt, s.Size()
	s.upkeep.postponed = !s.image.backlog.empty()
	s.work.Go(s.syncLog)
	s.work.Go(s.applyLog)
	s.work.Go(func() { s.image.checkRepairs(s.stop) })
	return s, nil
}

func (s *Store) load() error {
	if err := s.openLog(); err != nil {
		return err
	}
	s.image.size.Store(s.super.size)
	var err error
	if s.image.file, err = s.openData("image", s.super.size, lostImage); err != nil {
		return err
	}
	if s.index, err = s.openData("index", indexSize(s.super.size), lostIndex); err != nil {
		return err
	}
	s.super.growing = false
	damaged, err := s.readIndex()
	if err != nil {
		return err
	}
	if !s.formatted() {
		if err := s.format(); err != nil {
			return err
		}
	}
	return s.recover(damaged)
}

func (s *Store) formatted() bool { return s.super.generation > 0 }

// sizeOf returns the size of a file, or -1 if it is missing. If the disk cannot tell, it returns want.
func (s *Store) sizeOf(name string, want int64) (int64, error) {
	if d, ok := s.cfg.Disk.(sizer); ok {
		return d.size(name)
	}
	return want, nil
}

// openLog opens the log and reads its superblock. Without one, it prepares a new superblock for format.
func (s *Store) openLog() error {
	want := ringStart + s.cfg.Log
	size, err := s.sizeOf("log", want)
	if err != nil {
		return err
	}
	if size < 0 {
		size = want
	}
	if s.log, _, err = s.cfg.Disk.Open("log", size); err != nil {
		return err
	}
	none, err := false, fmt.Errorf("store: the log is truncated to %d bytes: %w", size, ErrCorruptLog)
	if size >= ringStart {
		s.super, none, err = readSuper(s.log)
	}
	if none || s.cfg.Salvage && errors.Is(err, ErrCorruptLog) {
		s.super = super{version: Version, id: rand.Uint64(), volume: s.cfg.Volume, size: s.cfg.Size, origin: s.cfg.Size, ring: s.cfg.Log}
		if !none {
			s.super.lost = lostLog
		}
	} else if err != nil {
		return err
	}
	if err := s.super.matches(&s.cfg); err != nil || size == want {
		return err
	}
	if s.formatted() {
		if err := s.salvage(fmt.Errorf("store: the log has %d bytes instead of %d: %w", size, want, ErrCorruptLog)); err != nil {
			return err
		}
	}
	return resize(s.log, want)
}

// openData opens the image or the index. If it is missing or truncated, the loss is recorded before the file is recreated.
func (s *Store) openData(name string, want int64, missing loss) (File, error) {
	size, err := s.sizeOf(name, want)
	if err != nil {
		return nil, err
	}
	if s.formatted() && size < want {
		if err := s.lose(missing); err != nil {
			return nil, err
		}
	}
	if size < 0 || !s.formatted() || size > want && !s.super.growing {
		size = want // Disk.Open creates the file, or refuses one of another size
	}
	f, made, err := s.cfg.Disk.Open(name, size)
	switch {
	case err != nil:
		return nil, err
	case size != want:
		return f, resize(f, want)
	case made && s.formatted():
		return f, s.lose(missing)
	}
	return f, nil
}

// format writes a new log. Data in the other files mean that an earlier log was lost, or that the image came from elsewhere.
func (s *Store) format() error {
	used := s.stamp.version != 0 || s.entries > 0
	if used && !s.cfg.Salvage {
		return fmt.Errorf("store: there is an index but no log: %w", ErrCorruptLog)
	}
	if !used && (s.cfg.Salvage || s.cfg.RefuseImage) {
		if err := s.audit(false); err != nil {
			return err
		}
		if used = len(s.touched) > 0; used && !s.cfg.Salvage {
			return ErrForeignImage
		}
	}
	if used {
		s.super.lost |= lostLog
	}
	// Blocks that were written once are faster to overwrite than blocks that were only allocated.
	zeroes := make([]byte, min(1<<20, s.cfg.Log))
	for at := int64(0); at < s.cfg.Log; at += int64(len(zeroes)) {
		part := zeroes[:min(int64(len(zeroes)), s.cfg.Log-at)]
		if _, err := s.log.WriteAt(part, ringStart+at); err != nil {
			return fmt.Errorf("store: writing the new log: %w", err)
		}
	}
	if err := s.log.Sync(); err != nil {
		return fmt.Errorf("store: syncing the new log: %w", err)
	}
	return s.updateSuper(func(*super) {})
}
