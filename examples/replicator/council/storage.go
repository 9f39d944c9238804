package council

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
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
	"go.etcd.io/bbolt"

	"railyard/examples/replicator/internal/diskwatch"
)

const (
	format = 2 // of council.db; version 1 is unmarked, and differs only in lacking our keys and the newer commands

	dbFile       = "council.db"
	reserveFile  = "reserve"
	reserveBytes = 256 << 10 // enough for hundreds of elections

	keyTerm    = "CurrentTerm" // raft's own
	keyFormat  = "ReplicatorFormat"
	keyAbstain = "ReplicatorAbstain"
)

// ErrFormat is wrapped by the error of Start if council.db was written by a later release.
var ErrFormat = errors.New("council.db has a newer format than this release reads: run the release that wrote it")

// storage is raft's log and stable store. It keeps a reserve of disk space, and remembers why a write failed.
type storage struct {
	*raftboltdb.BoltStore
	ctx     context.Context
	dir     string
	watch   *diskwatch.Watch
	running atomic.Bool // Raft has started
	trouble atomic.Pointer[error]

	mu       sync.Mutex // serializes writes and changes of the reserve
	reserved bool
}

// openBolt opens or creates the database, unless its file ends before its last page. Bolt does not check that: it would take whatever
// memory follows its mapping for the missing pages, and could end the process by allocating a size that it finds there.
func openBolt(path string) (*raftboltdb.BoltStore, error) {
	if file, err := os.Stat(path); err == nil && file.Size() > 0 {
		db, err := bbolt.Open(path, 0, &bbolt.Options{ReadOnly: true}) // reads only the two meta pages
		if err != nil {
			return nil, err
		}
		err = db.View(func(tx *bbolt.Tx) error {
			if file.Size() < tx.Size() {
				return fmt.Errorf("it is truncated to %d of %d bytes", file.Size(), tx.Size())
			}
			return nil
		})
		if err := errors.Join(err, db.Close()); err != nil {
			return nil, err
		}
	}
	return raftboltdb.NewBoltStore(path)
}

// number returns a value of the stable store, or 0 if it has none.
func (s *storage) number(key string) uint64 {
	n, _ := s.GetUint64([]byte(key))
	return n
}

// catchFault turns a memory fault into an error once Raft runs. Bolt maps its file, so that is how a read error shows.
func (s *storage) catchFault(access func() error) (err error) {
	if !s.running.Load() {
		return access() // seat.load takes a fault for a damaged file
	}
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		switch cause := recover().(type) {
		case nil:
		case interface{ Addr() uintptr }:
			err = fmt.Errorf("reading %s: %w", dbFile, syscall.EIO)
			s.watch.Failed(err)
		default:
			panic(cause)
		}
	}()
	return access()
}

// GetLog implements raft.LogStore. Raft panics if it cannot read a committed entry, so this waits for the disk.
func (s *storage) GetLog(index uint64, entry *raft.Log) error {
	for {
		err := s.catchFault(func() error { return s.BoltStore.GetLog(index, entry) })
		if !errors.Is(err, syscall.EIO) || s.ctx.Err() != nil {
			return err
		}
		time.Sleep(diskwatch.RetryPause)
	}
}

// Get implements raft.StableStore.
func (s *storage) Get(key []byte) (value []byte, err error) {
	err = s.catchFault(func() error { value, err = s.BoltStore.Get(key); return err })
	return value, err
}

// GetUint64 implements raft.StableStore.
func (s *storage) GetUint64(key []byte) (n uint64, err error) {
	err = s.catchFault(func() error { n, err = s.BoltStore.GetUint64(key); return err })
	return n, err
}

// FirstIndex implements raft.LogStore.
func (s *storage) FirstIndex() (index uint64, err error) {
	err = s.catchFault(func() error { index, err = s.BoltStore.FirstIndex(); return err })
	return index, err
}

// check reads the whole log, because raft panics if it meets a damaged entry later.
func (s *storage) check() error {
	if v := s.number(keyFormat); v > format {
		return fmt.Errorf("%w (version %d, at most %d)", ErrFormat, v, format)
	}
	first, err1 := s.FirstIndex()
	last, err2 := s.LastIndex()
	for i := max(first, 1); i <= last; i++ {
		var entry raft.Log
		if err := s.GetLog(i, &entry); err != nil {
			return fmt.Errorf("entry %d: %w", i, err)
		}
		if entry.Index != i || entry.Type == raft.LogCommand && !json.Valid(entry.Data) {
			return fmt.Errorf("entry %d is garbled", i)
		}
	}
	return errors.Join(err1, err2)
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
	if s.reserved = err == nil; !s.reserved {
		_ = os.Remove(path)
	}
	s.trouble.Store(&err)
}

// write runs a transaction, giving up the reserve if the disk is full.
func (s *storage) write(transaction func() error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	defer s.watch.End(s.watch.Begin())
	first := s.catchFault(transaction)
	err := first
	if s.reserved && isDiskFull(err) {
		s.reserved = false
		_ = os.Remove(filepath.Join(s.dir, reserveFile))
		err = s.catchFault(transaction)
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
	return s.write(func() error { return s.BoltStore.StoreLogs(entries) })
}

// DeleteRange implements raft.LogStore.
func (s *storage) DeleteRange(from, to uint64) error {
	return s.write(func() error { return s.BoltStore.DeleteRange(from, to) })
}

// Set implements raft.StableStore.
func (s *storage) Set(key, value []byte) error {
	return s.write(func() error { return s.BoltStore.Set(key, value) })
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
	if stored, err := s.GetUint64([]byte(key)); stored == value && !errors.Is(err, syscall.EIO) {
		return nil
	}
	return s.write(func() error { return s.BoltStore.SetUint64([]byte(key), value) })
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
