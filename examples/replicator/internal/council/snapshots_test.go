package council

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"github.com/stretchr/testify/require"

	"railyard/examples/replicator/internal/replica"
	"railyard/internal/support/bubble"
)

// withSnapshot returns the Config of a stopped member at epoch 6, and the directory of its snapshot of epoch 5.
func withSnapshot(t *testing.T) (cfg Config, snapshot string) {
	cfg = alone(t)
	c, err := Start(cfg)
	require.NoError(t, err)
	require.Eventually(t, c.Leads, limit, 20*time.Millisecond)
	for epoch := range uint64(6) {
		if epoch == 5 {
			require.NoError(t, c.seat.Load().raft.Snapshot().Error())
		}
		require.NoError(t, c.Propose(replica.Command{Epoch: epoch, Primary: cfg.Members[0]}))
	}
	require.NoError(t, c.Close())
	found, err := filepath.Glob(filepath.Join(cfg.Dir, snapshotDir, "*"))
	require.NoError(t, err)
	require.Len(t, found, 1)
	return cfg, found[0]
}

func deleteEntries(t *testing.T, cfg Config, from, to uint64) {
	db, err := raftboltdb.NewBoltStore(filepath.Join(cfg.Dir, dbFile))
	require.NoError(t, err)
	require.NoError(t, db.DeleteRange(from, to))
	require.NoError(t, db.Close())
}

func startsWhole(t *testing.T, cfg Config) {
	c, err := Start(cfg)
	require.NoError(t, err)
	defer c.Close()
	require.NoError(t, c.Health().Damage)
	require.Eventually(t, func() bool { return c.Roster().Epoch == 6 }, limit, 20*time.Millisecond)
	require.NoFileExists(t, filepath.Join(cfg.Dir, dbFile+".damaged"))
}

// The faults are such that they stop root too.
func TestFailureElsewhereLeavesTheLog(t *testing.T) {
	file := func(path string) error { return os.WriteFile(path, nil, 0o600) }
	directory := func(path string) error { return os.Mkdir(path, 0o700) }
	loop := func(path string) error { return os.Symlink(path, path) }
	for name, c := range map[string]struct {
		path    string // from the snapshot
		replace func(path string) error
		cause   string
	}{
		"no directory":        {"..", file, "not a directory"},
		"unreadable metadata": {"meta.json", loop, "meta.json: " + syscall.ELOOP.Error()},
		"unreadable state":    {"state.bin", directory, "state.bin: " + syscall.EISDIR.Error()},
		"missing snapshot":    {".", nil, "snapshot that is missing"},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				cfg, snapshot := withSnapshot(t)
				deleteEntries(t, cfg, 1, 4)
				path, away := filepath.Join(snapshot, c.path), filepath.Join(t.TempDir(), "away")
				require.NoError(t, os.Rename(path, away))
				before, err := os.ReadFile(filepath.Join(cfg.Dir, dbFile))
				require.NoError(t, err)
				if c.replace != nil {
					require.NoError(t, c.replace(path))
				}
				_, err = Start(cfg)
				require.ErrorContains(t, err, c.cause)
				require.NotErrorIs(t, err, errDamaged)
				if c.replace != nil { // the log has not even been opened
					after, err := os.ReadFile(filepath.Join(cfg.Dir, dbFile))
					require.NoError(t, err)
					require.Equal(t, before, after)
					require.NoError(t, os.Remove(path))
				}
				require.NoError(t, os.Rename(away, path))
				startsWhole(t, cfg)
			})
		})
	}
}

// Whichever open fails for want of a descriptor, the log stays.
func TestShortageOfDescriptorsLeavesTheLog(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cfg, _ := withSnapshot(t)
		deleteEntries(t, cfg, 1, 4)
		var usual syscall.Rlimit
		require.NoError(t, syscall.Getrlimit(syscall.RLIMIT_NOFILE, &usual))
		for n := uint64(0); ; n++ {
			require.NoError(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: n, Max: usual.Max}))
			c, err := Start(cfg)
			require.NoError(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &usual))
			if err == nil {
				require.NoError(t, c.Close())
				break
			}
			require.ErrorContains(t, err, syscall.EMFILE.Error())
		}
		startsWhole(t, cfg)
	})
}

func TestReadErrorIsNoDamage(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cfg, _ := withSnapshot(t)
		file, err := os.OpenFile(filepath.Join(cfg.Dir, dbFile), os.O_WRONLY, 0)
		require.NoError(t, err)
		defer file.Close()
		err = verifyFile(file)
		require.ErrorIs(t, err, syscall.EBADF)
		require.NotErrorIs(t, err, errDamaged)
	})
}

// Raft leaves such a gap in the log of a member that it sends a snapshot.
func TestGapThatASnapshotCovers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cfg, _ := withSnapshot(t)
		deleteEntries(t, cfg, 3, 5)
		startsWhole(t, cfg)
	})
}

func TestGarbledSnapshot(t *testing.T) {
	for _, name := range []string{"meta.json", "state.bin"} {
		bubble.Test(t, func(t *testing.T) {
			cfg, snapshot := withSnapshot(t)
			require.NoError(t, os.WriteFile(filepath.Join(snapshot, name), []byte("rot"), 0o600))
			startsWhole(t, cfg)
			require.DirExists(t, snapshot+".damaged"+ignoredSuffix)

			cfg, snapshot = withSnapshot(t)
			deleteEntries(t, cfg, 1, 4)
			require.NoError(t, os.WriteFile(filepath.Join(snapshot, name), []byte("rot"), 0o600))
			c, err := Start(cfg)
			require.NoError(t, err)
			defer c.Close()
			require.ErrorContains(t, c.Health().Damage, "garbled snapshot")
			require.True(t, c.Health().Abstains)
		})
	}
}
