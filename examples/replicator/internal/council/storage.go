package council

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	bolterrors "go.etcd.io/bbolt/errors"

	"railyard/examples/replicator/internal/diskwatch"
)

const (
	format = 2 // of council.db; version 1 is unmarked, and differs only in lacking our keys and the newer commands

	dbFile       = "council.db"
	reserveFile  = "reserve"
	reserveBytes = 256 << 10 // enough for hundreds of elections

	keyTerm      = "CurrentTerm" // these three are raft's own
	keyVoteTerm  = "LastVoteTerm"
	keyCandidate = "LastVoteCand"
	keyFormat    = "ReplicatorFormat"
	keyAbstain   = "ReplicatorAbstain"
)

// ErrFormat is wrapped by the error of Start if council.db was written by a later release.
var ErrFormat = errors.New("council.db has a newer format than this release reads: run the release that wrote it")

// storage is raft's log and stable store. It verifies what it reads, keeps a reserve of disk space, and remembers why a write failed.
type storage struct {
	*raftboltdb.BoltStore
	file     *os.File // the same, for access without Bolt
	pageSize uint64
	ctx      context.Context
	dir      string
	watch    *diskwatch.Watch
	running  atomic.Bool // Raft has started
	panicked atomic.Bool // Bolt has
	trouble  atomic.Pointer[error]

	abandon func() // ends ctx, and has the log replaced; called if damage shows while Raft runs
	damage  atomic.Pointer[error]

	mu       sync.Mutex // serializes writes and changes of the reserve
	reserved bool
}

// open opens or creates the database, unless it is damaged.
func (s *storage) open() (err error) {
	path, created := filepath.Join(s.dir, dbFile), false
	switch s.file, err = os.OpenFile(path, os.O_RDWR, 0); {
	case errors.Is(err, fs.ErrNotExist):
		s.pageSize = uint64(os.Getpagesize())
		s.file, err = os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
		created = err == nil
	case err == nil:
		err = s.adopt()
	}
	if err == nil {
		s.BoltStore, err = raftboltdb.NewBoltStore(path) // commits
	}
	switch {
	case err != nil && created:
		_ = os.Remove(path) // the next start would take it for a truncated log
	case errors.Is(err, bolterrors.ErrInvalid), errors.Is(err, bolterrors.ErrVersionMismatch), errors.Is(err, bolterrors.ErrChecksum):
		return fmt.Errorf("%w: %w", errDamaged, err)
	}
	return err
}

// adopt verifies an existing file, and prepares it for a commit.
func (s *storage) adopt() error {
	if err := verifyFile(s.file); err != nil {
		return err
	}
	m, err := latestMeta(s.file)
	if err != nil {
		return err
	}
	s.pageSize = m.pageSize
	return announceCommit(s.file, s.pageSize)
}

// Close closes what has been opened. It does not wait for Bolt after damage or a panic, when that may still hold its locks.
func (s *storage) Close() (err error) {
	switch {
	case s.BoltStore == nil:
	case s.panicked.Load(), s.damage.Load() != nil:
		go s.BoltStore.Close()
	default:
		err = s.BoltStore.Close()
	}
	if s.file != nil {
		err = errors.Join(err, s.file.Close())
	}
	return err
}

// number returns a value of the stable store, or 0 if it has none.
func (s *storage) number(key string) uint64 {
	n, _ := s.GetUint64([]byte(key))
	return n
}

// guard accesses the database, unless it is known to be damaged. If it turns out to be while Raft runs, it is abandoned.
func (s *storage) guard(access func() error) error {
	if damage := s.damage.Load(); damage != nil {
		return *damage
	}
	if !s.running.Load() {
		return access() // seat.load catches panics
	}
	err := s.catchPanic(access)
	if errors.Is(err, errDamaged) {
		s.damage.CompareAndSwap(nil, &err)
		s.abandon()
	}
	return err
}

// catchPanic turns Bolt's panics into errors. It maps its file, so a read error shows as a memory fault.
func (s *storage) catchPanic(access func() error) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		switch cause := recover().(type) {
		case nil:
		case interface{ Addr() uintptr }:
			s.panicked.Store(true)
			err = fmt.Errorf("reading %s: %w", dbFile, syscall.EIO)
			s.watch.Failed(err)
		default:
			s.panicked.Store(true)
			err = fmt.Errorf("%w: %v", errDamaged, cause)
		}
	}()
	return access()
}

// readEntry reads and verifies an entry, and reports whether it has a checksum.
func (s *storage) readEntry(index uint64, entry *raft.Log) (sealed bool, err error) {
	err = s.guard(func() error {
		err := s.BoltStore.GetLog(index, entry)
		if err == nil {
			sealed, err = unsealEntry(index, entry)
		}
		if err != nil && !errors.Is(err, raft.ErrLogNotFound) && s.ctx.Err() == nil {
			return fmt.Errorf("%w: entry %d: %w", errDamaged, index, err)
		}
		return err
	})
	return sealed, err
}

// GetLog implements raft.LogStore. Raft panics if it cannot read a committed entry, so this waits for the disk. Once the seat is closing it
// makes up an empty entry instead, which reaches neither the transport nor the machine.
func (s *storage) GetLog(index uint64, entry *raft.Log) error {
	for {
		switch _, err := s.readEntry(index, entry); {
		case err != nil && s.ctx.Err() != nil:
			*entry = raft.Log{Index: index, Type: raft.LogNoop}
			return nil //nolint:nilerr // Raft would panic
		case !errors.Is(err, syscall.EIO):
			return err
		}
		time.Sleep(diskwatch.RetryPause)
	}
}

// readValue reads and verifies a stable value, and reports whether it has a checksum.
func (s *storage) readValue(key []byte) (value []byte, sealed bool, err error) {
	err = s.guard(func() error {
		stored, err := s.BoltStore.Get(key)
		if err != nil {
			return err
		}
		if value, sealed, err = unsealValue(key, stored); err != nil {
			return fmt.Errorf("%w: %w", errDamaged, err)
		}
		return nil
	})
	return value, sealed, err
}

// Get implements raft.StableStore.
func (s *storage) Get(key []byte) ([]byte, error) {
	value, _, err := s.readValue(key)
	return value, err
}

// GetUint64 implements raft.StableStore.
func (s *storage) GetUint64(key []byte) (uint64, error) {
	value, err := s.Get(key)
	if err != nil {
		return 0, err
	}
	return binary.BigEndian.Uint64(value), nil
}

// FirstIndex implements raft.LogStore.
func (s *storage) FirstIndex() (index uint64, err error) {
	err = s.guard(func() error { index, err = s.BoltStore.FirstIndex(); return err })
	return index, err
}

// LastIndex implements raft.LogStore.
func (s *storage) LastIndex() (index uint64, err error) {
	err = s.guard(func() error { index, err = s.BoltStore.LastIndex(); return err })
	return index, err
}

// reserve sets disk space aside, unless that has been done.
func (s *storage) reserve() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.reserved {
		return
	}
	path := filepath.Join(s.dir, reserveFile)
	err := os.WriteFile(path, make([]byte, reserveBytes), 0o600)
	s.reserved = err == nil
	if !s.reserved {
		_ = os.Remove(path)
	}
	s.trouble.Store(&err)
}

// write runs a transaction, giving up the reserve if the disk is full.
func (s *storage) write(transaction func() error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	defer s.watch.End(s.watch.Begin())
	commit := func() error {
		if err := s.reverify(); err != nil {
			return err
		}
		if err := announceCommit(s.file, s.pageSize); err != nil {
			return err
		}
		return transaction()
	}
	first := s.guard(commit)
	err := first
	if s.reserved && isDiskFull(err) {
		s.reserved = false
		_ = os.Remove(filepath.Join(s.dir, reserveFile))
		err = s.guard(commit)
	}
	if first != nil || s.reserved {
		s.trouble.Store(&first)
	}
	return err
}

// StoreLog implements raft.LogStore.
func (s *storage) StoreLog(entry *raft.Log) error { return s.StoreLogs([]*raft.Log{entry}) }

// StoreLogs implements raft.LogStore.
func (s *storage) StoreLogs(entries []*raft.Log) error {
	sealed := make([]*raft.Log, len(entries))
	for i, e := range entries {
		sealed[i] = sealEntry(*e)
	}
	return s.write(func() error { return s.BoltStore.StoreLogs(sealed) })
}

// DeleteRange implements raft.LogStore.
func (s *storage) DeleteRange(from, to uint64) error {
	return s.write(func() error { return s.BoltStore.DeleteRange(from, to) })
}

// Set implements raft.StableStore.
func (s *storage) Set(key, value []byte) error {
	return s.write(func() error { return s.BoltStore.Set(key, sealValue(key, value)) })
}

// SetUint64 implements raft.StableStore. Raft panics if it cannot save its term, so this waits for the disk. It gives up only when the
// seat is closing, after which the transport lets nothing out.
func (s *storage) SetUint64(key []byte, value uint64) error {
	for s.ctx.Err() == nil && s.setNumber(string(key), value) != nil {
		time.Sleep(upkeep)
	}
	return nil
}

func (s *storage) setNumber(key string, value uint64) error {
	if stored, err := s.GetUint64([]byte(key)); stored == value && (err == nil || errors.Is(err, raftboltdb.ErrKeyNotFound)) {
		return nil
	}
	return s.Set([]byte(key), binary.BigEndian.AppendUint64(nil, value))
}

// isDiskFull goes by the text, because bolt and raft do not wrap all their errors.
func isDiskFull(err error) bool {
	return err != nil && (strings.Contains(err.Error(), syscall.ENOSPC.Error()) || strings.Contains(err.Error(), syscall.EDQUOT.Error()))
}

func syncDir(path string) error {
	dir, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}
