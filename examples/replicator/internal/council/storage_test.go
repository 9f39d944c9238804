package council

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.etcd.io/bbolt"

	"railyard/examples/replicator/internal/replica"
	"railyard/internal/support/bubble"
	"railyard/rail/railtest"
)

// alone returns the Config of a council of one.
func alone(t *testing.T) Config {
	node := host(t, railtest.NewNetwork(), "a")
	return Config{Node: node, Members: []replica.Name{replica.Name(node.Address())}, Dir: t.TempDir(), Changed: func(replica.Roster) {}}
}

// Wherever council.db is cut, the member starts, and either has its whole log or abstains. A cut within its pages is always noticed.
func TestTruncatedLog(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cfg := alone(t)
		c, err := Start(cfg)
		require.NoError(t, err)
		require.Eventually(t, c.Leads, limit, 20*time.Millisecond)
		for epoch := range uint64(30) {
			require.NoError(t, c.Propose(replica.Command{Epoch: epoch, Primary: cfg.Members[0]}))
		}
		last := c.seat.Load().raft.LastIndex()
		require.NoError(t, c.Close())
		used := usedBytes(t, filepath.Join(cfg.Dir, dbFile))
		whole, err := os.ReadFile(filepath.Join(cfg.Dir, dbFile))
		require.NoError(t, err)
		cfg.Managed = true
		for size := 0; size <= min(len(whole), used+4096); size += 1024 {
			cfg.Dir = t.TempDir()
			require.NoError(t, os.WriteFile(filepath.Join(cfg.Dir, dbFile), whole[:size], 0o600))
			c, err := Start(cfg)
			require.NoError(t, err, size)
			h := c.Health()
			if size >= used {
				assert.NoError(t, h.Damage, size)
				assert.GreaterOrEqual(t, c.seat.Load().raft.LastIndex(), last, size)
			} else {
				assert.True(t, h.Abstains, size)
			}
			if size < used {
				assert.ErrorIs(t, h.Damage, errDamaged, size)
				assert.FileExists(t, filepath.Join(cfg.Dir, dbFile+".damaged"))
			}
			require.NoError(t, c.Close())
		}
	})
}

// usedBytes returns where the last page of an intact database ends.
func usedBytes(t *testing.T, path string) (n int) {
	db, err := bbolt.Open(path, 0, &bbolt.Options{ReadOnly: true})
	require.NoError(t, err)
	require.NoError(t, db.View(func(tx *bbolt.Tx) error { n = int(tx.Size()); return nil }))
	require.NoError(t, db.Close())
	return n
}

func TestNewerFormatIsRefused(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cfg := alone(t)
		c, err := Start(cfg)
		require.NoError(t, err)
		require.NoError(t, c.seat.Load().store.setNumber(keyFormat, format+1))
		require.NoError(t, c.Close())
		for range 2 { // and left in place
			_, err = Start(cfg)
			require.ErrorIs(t, err, ErrFormat)
		}
	})
}

func TestFullDiskSpendsTheReserve(t *testing.T) {
	s := &storage{dir: t.TempDir()}
	require.NoError(t, s.open())
	defer s.Close()
	s.reserve()
	require.NoError(t, s.write(func() error {
		if _, err := os.Stat(filepath.Join(s.dir, reserveFile)); err == nil {
			return fmt.Errorf("write: %w", syscall.ENOSPC)
		}
		return nil
	}))
	require.NoError(t, s.write(func() error { return nil }))
	require.ErrorIs(t, *s.trouble.Load(), syscall.ENOSPC, "until the reserve is back")
	s.reserve()
	require.NoError(t, *s.trouble.Load())
}

func TestNoVoteWithoutALog(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cfg := alone(t)
		cfg.Managed = true
		c, err := Start(cfg)
		require.NoError(t, err)
		defer c.Close()
		c.Gate(func(n replica.Name) bool { return n == "peer" })
		passes := func(request raft.WithRPCHeader) bool {
			return c.seat.Load().transport.screen(raft.RPC{Command: request, RespChan: make(chan raft.RPCResponse, 1)})
		}
		peer := raft.RPCHeader{ID: []byte("peer")}
		assert.True(t, passes(&raft.AppendEntriesRequest{RPCHeader: peer}))
		assert.False(t, passes(&raft.AppendEntriesRequest{ID: []byte("other")}))
		assert.False(t, passes(&raft.RequestVoteRequest{RPCHeader: peer}))
		first := c.Configured()
		require.NoError(t, c.Reset(&first))
		assert.True(t, passes(&raft.RequestVoteRequest{RPCHeader: peer}))
	})
}

func TestFailedElectionsStretchTheTimeout(t *testing.T) {
	var p pace
	for term, want := range []int{1, 1, 1, 2, 4, 8, 8} {
		assert.Equal(t, want, p.observe(uint64(term), false))
	}
	for range stableRounds {
		p.observe(7, true)
	}
	assert.EqualValues(t, 1, p.observe(8, false))
}
