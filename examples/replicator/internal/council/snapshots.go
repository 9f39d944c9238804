package council

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/hashicorp/raft"
)

const (
	snapshotDir   = "snapshots" // the names are Raft's
	ignoredSuffix = ".tmp"
)

// snapshots is Raft's store of them, and what it held at the start. Raft skips a snapshot that it cannot read, whatever the reason, and
// then panics over the gap before the log.
type snapshots struct {
	*raft.FileSnapshotStore
	dir     string
	index   uint64   // of the last entry that the newest sound one covers; 0: there is none
	garbled []string // those that can be read, but fail to parse or to match their checksum
}

// openSnapshots fails unless all snapshots can be read and new ones written.
func openSnapshots(cfg *Config) (*snapshots, error) {
	s := &snapshots{dir: filepath.Join(cfg.Dir, snapshotDir)}
	var err error
	s.FileSnapshotStore, err = raft.NewFileSnapshotStore(cfg.Dir, keep, cfg.Log)
	if err != nil {
		return nil, err
	}
	entries, err := os.ReadDir(s.dir)
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		if !e.IsDir() || strings.HasSuffix(e.Name(), ignoredSuffix) {
			continue
		}
		if err := s.verify(e.Name()); err != nil {
			return nil, err
		}
	}
	return s, nil
}

func (s *snapshots) verify(id string) error {
	meta, state, err := s.Open(id)
	_, unreadable := errors.AsType[*fs.PathError](err)
	switch {
	case err == nil:
		s.index = max(s.index, meta.Index)
		return state.Close()
	case errors.Is(err, fs.ErrNotExist): // a crash has interrupted its removal; if the log needs it, fit says so
	case unreadable:
		return err
	default:
		s.garbled = append(s.garbled, id)
	}
	return nil
}

// fit checks that the snapshots cover all that precedes a log whose first entry is given, 0 if it is empty. It sets garbled ones aside if
// the log can do without them. Otherwise the log is useless, and the error wraps errDamaged.
func (s *snapshots) fit(first uint64) error {
	switch {
	case len(s.garbled) > 0 && (first == 0 || first > s.index+1):
		return fmt.Errorf("%w: it continues a garbled snapshot in %s", errDamaged, s.dir)
	case first > s.index+1:
		return fmt.Errorf("its entries before %d are in a snapshot that is missing from %s: restore that, "+
			"or move %s away to fetch the log from the other members", first, s.dir, dbFile)
	}
	for _, id := range s.garbled {
		path := filepath.Join(s.dir, id)
		if err := os.Rename(path, path+".damaged"+ignoredSuffix); err != nil {
			return err
		}
	}
	return nil
}
