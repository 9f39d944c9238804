package node

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"go.uber.org/zap"

	"railyard/examples/replicator/internal/store"
)

// directoryVersion covers the set of files in a data directory. Version 1 had no versionFile.
const (
	directoryVersion = 2
	versionFile      = "VERSION"
)

// checkDirectory refuses an empty data directory that nobody has asked for. Its disk may just not be mounted: the node would then vote and
// store writes beneath the mount point, and forget them when the disk returns.
func (cfg *Config) checkDirectory() error {
	used := slices.ContainsFunc([]string{"log", "image", "index", "council"}, func(name string) bool {
		_, err := os.Lstat(filepath.Join(cfg.Data, name))
		return !errors.Is(err, os.ErrNotExist) // any other error is reported when the file is opened
	})
	switch {
	case used, cfg.New:
	case cfg.Restored:
		cfg.Restored = false // there is nothing to distrust
	default:
		return fmt.Errorf("%w: the data directory %s is empty: mount its disk; or start once with --restored to copy the volume from the "+
			"other members, or with --new to create it", ErrConfig, cfg.Data)
	}
	return nil
}

// own creates the data directory if needed, and locks it.
func (n *Node) own() error {
	if err := os.MkdirAll(n.cfg.Data, 0o700); err != nil {
		return fmt.Errorf("%w: data directory: %w", ErrConfig, err)
	}
	f, err := os.OpenFile(filepath.Join(n.cfg.Data, "lock"), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return fmt.Errorf("%w: locking the data directory: %w", ErrConfig, err)
	}
	n.lock = f
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		return fmt.Errorf("%w: another process is using %s: %w", ErrConfig, n.cfg.Data, err)
	}
	return nil
}

// markVersion refuses a directory of a newer release, and marks any other as current. Each file is migrated by its own reader.
func markVersion(dir string) error {
	path := filepath.Join(dir, versionFile)
	b, err := os.ReadFile(path)
	if errors.Is(err, os.ErrNotExist) {
		b = []byte("1")
	} else if err != nil {
		return err
	}
	switch version, err := strconv.Atoi(strings.TrimSpace(string(b))); {
	case err != nil:
		return fmt.Errorf("%s holds %.20q instead of a version number: remove the file if no newer release has run here", path, b)
	case version > directoryVersion:
		return fmt.Errorf("%w: %s has format version %d, and this release reads up to %d", store.ErrVersion, dir, version, directoryVersion)
	case version == directoryVersion:
		return nil
	}
	return replaceFile(path, fmt.Appendln(nil, directoryVersion))
}

// replaceFile writes a file so that a crash leaves either its old or its new contents.
func replaceFile(path string, data []byte) error {
	f, err := os.OpenFile(path+".new", os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	return os.Rename(f.Name(), path)
}

// openStore opens the node's copy. Its errors name the way out.
func (n *Node) openStore() (err error) {
	cfg := &n.cfg
	if err = markVersion(cfg.Data); err == nil {
		n.store, err = store.Open(store.Config{
			Disk: store.Dir(cfg.Data), Volume: number(cfg.Volume), Size: int64(cfg.Size), Log: int64(cfg.Log),
			Salvage: cfg.Salvage || cfg.Restored || cfg.ForceSurvivor, Restored: cfg.Restored, Trust: cfg.ForceSurvivor, RefuseImage: true,
			MayHaveGrown: true, Watch: n.watch, Logger: n.log,
		})
	}
	switch {
	case errors.Is(err, store.ErrVersion):
		return fmt.Errorf("%w; upgrade this node", err)
	case errors.Is(err, store.ErrCorruptLog):
		return fmt.Errorf("%w; start once with --salvage to resync this copy from the other members", err)
	case errors.Is(err, store.ErrForeignImage):
		return fmt.Errorf("%w; to keep its data, move it out of %s and load it into the running volume with `replicator import`; "+
			"to overwrite it from the other members, start once with --salvage", err, cfg.Data)
	case errors.Is(err, store.ErrMismatch):
		return fmt.Errorf("%w; check --data, --volume, --size and --log-size (`replicator grow` enlarges a volume)", err)
	case err != nil:
		return err
	}
	if stored := Bytes(n.store.Size()); stored < cfg.Size {
		n.log.Warn("--size is larger than this copy, which grows only if `replicator grow` was or is run",
			zap.Stringer("size", &cfg.Size), zap.Stringer("stored", &stored))
	}
	if blocks := n.store.Unverified(); blocks > 0 {
		n.log.Warn("accepted blocks that have no checksum to compare with", zap.Int64("blocks", blocks))
	}
	return nil
}
