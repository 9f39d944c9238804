package council

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"github.com/stretchr/testify/require"

	"railyard/examples/replicator/internal/diskwatch"
	"railyard/examples/replicator/internal/replica"
	"railyard/internal/support/testenv"
)

func TestLeaderWithAHungDiskIsReplacedOnceSuspended(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	voters, members := three(t)
	at, old := leader(t, voters)
	disk := &old.council.seat.Load().store.mu
	disk.Lock()
	old.council.seat.Load().raft.Barrier(applyTime) // Raft's main loop now waits for the disk
	old.council.Suspend(slices.Delete(slices.Clone(members), at, at+1))
	require.Eventually(t, func() bool {
		return slices.ContainsFunc(voters, func(v *voter) bool {
			return v != old && (v.council.Roster().Epoch > 0 || v.council.Propose(replica.Command{Primary: members[0]}) == nil)
		})
	}, limit, 20*time.Millisecond)
	disk.Unlock()
	old.council.Resume()
	old.hears(t, 1)
}

func TestReadErrorInTheLogIsNoCrash(t *testing.T) {
	path := filepath.Join(t.TempDir(), dbFile)
	db, err := raftboltdb.NewBoltStore(path)
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	unreadable, err := os.OpenFile(path+".other", os.O_WRONLY|os.O_CREATE, 0o600)
	require.NoError(t, err)
	s := &storage{BoltStore: db, file: unreadable, ctx: ctx, watch: new(diskwatch.Watch)}
	s.running.Store(true)
	require.NoError(t, s.StoreLog(&raft.Log{Index: 1}))
	whole, err := os.ReadFile(path)
	require.NoError(t, err)

	require.NoError(t, os.Truncate(path, 2*int64(os.Getpagesize()))) // touching the mapping now faults, as for a page that cannot be read
	_, err = s.GetUint64([]byte(keyTerm))
	require.ErrorIs(t, err, syscall.EIO)
	require.ErrorIs(t, s.StoreLog(&raft.Log{Index: 2}), syscall.EIO)
	_, err = s.watch.Poll(0)
	require.ErrorIs(t, err, syscall.EIO)
	cancel()
	var entry raft.Log
	_, err = s.readEntry(1, &entry)
	require.ErrorIs(t, err, syscall.EIO)
	require.NoError(t, s.GetLog(1, &entry), "Raft would panic while it shuts down")
	require.Equal(t, raft.LogNoop, entry.Type)

	require.NoError(t, os.WriteFile(path, whole, 0o600))
	require.NoError(t, s.StoreLog(&raft.Log{Index: 2}))
	require.NoError(t, s.Close())
}
