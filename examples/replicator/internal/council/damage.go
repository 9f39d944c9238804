package council

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
)

const (
	logBucket   = "logs" // the names are raft-boltdb's
	valueBucket = "conf"

	sealBatch    = 512 // entries in one transaction
	replaceAgain = time.Second
)

var (
	errDamaged = errors.New("council.db is damaged")
	stableKeys = []string{keyTerm, keyVoteTerm, keyCandidate, keyFormat, keyAbstain}
)

// verifyFile checks all of a database but the contents of its log entries, without Bolt. The error wraps ErrFormat or errDamaged,
// or is that of a read, which may pass and says nothing about the contents.
func verifyFile(file *os.File) error {
	info, err := file.Stat()
	if err != nil {
		return err
	}
	var version uint64
	var buckets []string
	var garbled error
	err = walkPages(file, info.Size(), func(bucket string, key, stored []byte) {
		switch {
		case key == nil:
			buckets = append(buckets, bucket)
		case bucket == logBucket && (len(key) != 8 || binary.BigEndian.Uint64(key) == 0):
			garbled = fmt.Errorf("%x is no index of an entry", key)
		case bucket == valueBucket:
			v, err := verifyValue(key, stored)
			version = max(version, v)
			if err != nil {
				garbled = err
			}
		}
	})
	_, unreadable := errors.AsType[*fs.PathError](err)
	switch {
	case version > format:
		return fmt.Errorf("%w (version %d, at most %d)", ErrFormat, version, format)
	case unreadable:
		return err
	case err != nil:
		return fmt.Errorf("%w: %w", errDamaged, err)
	case garbled != nil:
		return fmt.Errorf("%w: %w", errDamaged, garbled)
	case len(buckets) > 0 && !slices.Equal(buckets, []string{valueBucket, logBucket}):
		return fmt.Errorf("%w: it has the buckets %q", errDamaged, buckets)
	}
	return nil
}

// verifyValue checks a stable value, and returns it if it is the format. Whatever a later release adds has a checksum, so an unknown key
// or format without one is damage.
func verifyValue(key, stored []byte) (version uint64, err error) {
	value, sealed, err := unsealValue(key, stored)
	if err != nil {
		return 0, err
	}
	if string(key) == keyFormat {
		version = binary.BigEndian.Uint64(value)
	}
	if !sealed && (version > format || !slices.Contains(stableKeys, string(key))) {
		return 0, fmt.Errorf("the value of %q is garbled", key)
	}
	return version, nil
}

// reverify keeps Bolt from building on pages that have gone bad while it had the file open. A read error may pass, so it costs no log.
func (s *storage) reverify() error {
	if !s.running.Load() {
		return nil
	}
	err := verifyFile(s.file)
	if unreadable := new(fs.PathError); errors.As(err, &unreadable) {
		s.watch.ReadFailed(unreadable)
		return nil
	}
	return err
}

// verifyLog reads the whole log, and returns the entries that have no checksum. Those up to a snapshot's index may be missing: a member
// that is sent a snapshot keeps its older entries, and goes on behind it.
func (s *storage) verifyLog(snapshot uint64) (unsealed []uint64, err error) {
	first, err1 := s.FirstIndex()
	last, err2 := s.LastIndex()
	for i := max(first, 1); i <= last; i++ {
		switch sealed, err := s.readEntry(i, new(raft.Log)); {
		case errors.Is(err, raft.ErrLogNotFound) && i <= snapshot:
		case errors.Is(err, raft.ErrLogNotFound):
			return nil, fmt.Errorf("%w: entry %d is missing", errDamaged, i)
		case err != nil:
			return nil, err
		case !sealed:
			unsealed = append(unsealed, i)
		}
	}
	return unsealed, errors.Join(err1, err2)
}

// seal adds checksums to the given entries, and to the stable values that lack them.
func (s *storage) seal(indexes []uint64) error {
	for _, key := range stableKeys {
		value, sealed, err := s.readValue([]byte(key))
		if err == nil && !sealed {
			err = s.Set([]byte(key), value)
		}
		if err != nil && !errors.Is(err, raftboltdb.ErrKeyNotFound) {
			return err
		}
	}
	for batch := range slices.Chunk(indexes, sealBatch) {
		entries := make([]*raft.Log, len(batch))
		for i, index := range batch {
			entries[i] = new(raft.Log)
			if _, err := s.readEntry(index, entries[i]); err != nil {
				return err
			}
		}
		if err := s.StoreLogs(entries); err != nil {
			return err
		}
	}
	return nil
}

// setAside renames the database, so that the next seat begins without a log.
func (c *Council) setAside(damage error) error {
	path := filepath.Join(c.cfg.Dir, dbFile)
	if err := os.Rename(path, path+".damaged"); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	damage = fmt.Errorf("%w; it is kept as %s.damaged", damage, path)
	c.damage.Store(&damage)
	return nil
}

// replaceAbandoned replaces each seat that finds its log damaged, until ctx ends.
func (c *Council) replaceAbandoned(ctx context.Context) {
	var again <-chan time.Time
	for {
		select {
		case <-c.abandoned:
		case <-again:
		case <-ctx.Done():
			return
		}
		if !c.replaceDamaged() {
			again = time.After(replaceAgain)
		}
	}
}

// replaceDamaged replaces the seat if its log is damaged, and reports whether a sound one is in place. If not, Health says why.
func (c *Council) replaceDamaged() bool {
	c.changing.Lock()
	defer c.changing.Unlock()
	old := c.seat.Load()
	damage := old.store.damage.Load()
	if damage == nil {
		return true
	}
	_ = old.close() // its file is given up
	var err error
	if old.setAside {
		_ = os.Remove(filepath.Join(c.cfg.Dir, dbFile)) // what the previous attempt has left
	} else {
		err = c.setAside(*damage)
		old.setAside = err == nil
	}
	var s *seat
	if err == nil {
		s, err = c.takeSeat(nil)
	}
	if err != nil {
		err = fmt.Errorf("%w, and cannot be replaced: %w", *damage, err)
		old.store.trouble.Store(&err)
		return false
	}
	c.seat.Store(s)
	return true
}
