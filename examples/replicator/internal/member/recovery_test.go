package member

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"railyard/examples/replicator/internal/replica"
	"railyard/examples/replicator/internal/store"
)

func TestForgottenNew(t *testing.T) { virtually(t, testForgottenNew) }

func testForgottenNew(t *testing.T) {
	c := newCluster(t)
	a, b := c.hosts[0], c.hosts[1]
	a.start()
	w := c.waits(a, replica.WaitEmpty)
	assert.Contains(t, w.Remedy, "--new")
	c.until("a line in the log", func() bool { return a.logs.FilterField(zap.String("remedy", w.Remedy)).Len() == 1 })
	a.stop()
	a.start(fresh)
	c.waits(a, replica.WaitCreation)
	right := b.peers
	b.peers = []replica.Name{a.name, c.hosts[3].name}
	b.start(fresh)
	c.waits(b, replica.WaitSettings)
	b.stop()
	b.peers = right
	b.start(fresh)
	c.write(0, 1)
	c.hosts[2].start(fresh) // late
	c.healthy(3)
	c.hosts[2].holds(0, 1)
}

func TestMajorityWithAMemberThatWasOutOfSync(t *testing.T) {
	virtually(t, testMajorityWithAMemberThatWasOutOfSync)
}

func testMajorityWithAMemberThatWasOutOfSync(t *testing.T) {
	c, _, a, _ := newVolume(t)
	a.stop()
	c.write(0, 2)
	c.healthy(2).stop()
	a.start()
	c.reads(0, 2)
}

// The primary is lost while it resyncs both others: b, which is out of date, and p, which has a write that was never acknowledged.
func TestMajorityServesInMidResync(t *testing.T) { virtually(t, testMajorityServesInMidResync) }

func testMajorityServesInMidResync(t *testing.T) {
	const extents, stride = 4, store.Extent / store.Block
	c, p, a, b := newVolume(t)
	b.stop()
	for i := range int64(extents + 2) {
		c.write(i*stride, 2)
	}
	if c.healthy(2) != p {
		p, a = a, p
	}
	a.stop()
	p.stop()
	p.appendAlone(extents*store.Extent, bytes.Repeat([]byte{3}, 2*store.Extent))

	a.start(func(cfg *Config) { cfg.Settings.FillRate = 1 }) // each resync stops after one extent
	b.start()
	c.until("the resync of b", func() bool { return b.Status().Intact })
	b.stop() // or the primary would leave p alone
	p.start()
	c.until("the resync of p", func() bool { return p.Status().Intact })
	a.stop()
	b.start()

	for i := range int64(extents) {
		c.reads(i*stride, 2)
	}
	c.write(1, 4)
	a.start()
	c.healthy(3)
	a.holds(1, 4)
	require.True(t, bytes.Equal(p.image(), a.image()) && bytes.Equal(p.image(), b.image()), "the copies differ")
}

// appendAlone adds a write to a stopped primary's log, as if it had died before sending it.
func (h *host) appendAlone(offset int64, data []byte) {
	s, err := store.Open(store.Config{Disk: store.Dir(h.dir), Volume: 1, Size: volumeSize, Log: 1 << 20})
	require.NoError(h.t, err)
	record := store.Record{Epoch: s.Epoch(), Sequence: s.Sequence() + 1, Offset: offset, Length: int64(len(data)), Data: data}
	require.NoError(h.t, errors.Join(s.Append(h.t.Context(), record), s.Close()))
}

func (h *host) image() []byte {
	image := make([]byte, volumeSize)
	require.NoError(h.t, h.parts.Store.Read(image, 0))
	return image
}

// A write is on two of three disks. One of them loses it, and the other is away: the remaining two must not serve.
func TestCopyThatLostDataDoesNotVouch(t *testing.T) {
	t.Parallel()
	for name, restart := range map[string]func(h *host, backup string){
		"emptied and started as new": func(h *host, _ string) {
			h.wipe()
			h.start(fresh)
		},
		"index lost": func(h *host, _ string) {
			require.NoError(h.t, os.Remove(filepath.Join(h.dir, "index")))
			h.start()
		},
		"restored": func(h *host, backup string) {
			h.dir = backup
			h.start(restored)
		},
	} {
		t.Run(name, func(t *testing.T) {
			virtually(t, func(t *testing.T) {
				c, p, a, b := newVolume(t)
				backup := t.TempDir()
				t.Cleanup(a.stop)
				a.stop()
				require.NoError(t, os.CopyFS(backup, os.DirFS(a.dir)))
				a.start()
				b.stop()
				c.write(0, 2)
				p.stop()
				a.stop()
				b.start()
				restart(a, backup)
				c.waits(a, replica.WaitResync)
				a.stop()
				a.start() // the loss outlasts the flag
				c.until("contact", func() bool { return b.admits(a.name) })
				assert.Contains(t, c.waits(b, replica.WaitMajority).Reason, string(a.name))
				p.start()
				c.healthy(3)
				c.reads(0, 2)
				a.holds(0, 2)
			})
		})
	}
}

func TestSurvivorIsKeptAndCanBeForced(t *testing.T) { virtually(t, testSurvivorIsKeptAndCanBeForced) }

func testSurvivorIsKeptAndCanBeForced(t *testing.T) {
	c, p, a, b := newVolume(t)
	id := p.Status().VolumeID
	p.stop()
	require.ErrorContains(t, p.try(forced), "a majority of the members is running")
	a.wipe()
	b.wipe()
	require.ErrorContains(t, a.try(forced), "holds no data")
	a.start(fresh)
	b.start(fresh)
	c.write(0, 9)
	p.start()
	c.waits(p, replica.WaitUnrelated)
	p.holds(0, 1)

	a.wipe()
	b.wipe()
	a.start()
	assert.Contains(t, c.waits(a, replica.WaitMajority).Remedy, "--force-survivor")
	p.stop()
	p.start(forced)
	assert.Contains(t, p.Recovery(), "are lost")
	b.start()
	c.healthy(3)
	p.stop()
	c.reads(0, 1)
	p.start(forced)
	assert.Contains(t, p.Recovery(), "ignored")
	s := c.healthy(3).Status()
	assert.Equal(t, id, s.VolumeID)
	assert.Equal(t, 1, s.Generation)
}

func TestDivergedCopyIsKept(t *testing.T) { virtually(t, testDivergedCopyIsKept) }

func testDivergedCopyIsKept(t *testing.T) {
	c, p, a, b := newVolume(t)
	b.stop()
	c.write(0, 2)
	p.stop()
	a.stop()
	b.start(forced)
	c.write(0, 3)
	a.start()
	c.waits(a, replica.WaitDiverged)
	a.holds(0, 2)
	c.reads(0, 3)
}

// Two members go back to a snapshot, and nobody says so. The third has a write that they have lost.
func TestUnannouncedRollback(t *testing.T) { virtually(t, testUnannouncedRollback) }

func testUnannouncedRollback(t *testing.T) {
	c, p, a, b := newVolume(t)
	for _, h := range c.running() {
		h.stop()
	}
	for _, h := range []*host{a, b, p} {
		require.NoError(t, os.CopyFS(h.dir+".snapshot", os.DirFS(h.dir)))
		h.start()
	}
	c.write(0, 2)
	c.healthy(3)
	c.until("the commit in the lineage", func() bool {
		s, err := loadState(&p.cfg)
		return err == nil && s.Lineage[len(s.Lineage)-1].Committed == p.Status().Last.Sequence
	})
	for _, h := range c.running() {
		h.stop()
	}
	for _, h := range []*host{a, b} {
		h.dir += ".snapshot"
		h.start()
	}
	c.write(0, 3)
	p.start()
	c.waits(p, replica.WaitDiverged)
	p.holds(0, 2)
}

func TestDirectoryTrouble(t *testing.T) { virtually(t, testDirectoryTrouble) }

func testDirectoryTrouble(t *testing.T) {
	c, p, a, b := newVolume(t)
	a.stop()
	moved := c.hosts[3]
	moved.dir = a.dir
	require.ErrorIs(t, moved.try(), ErrMoved)

	require.NoError(t, os.Truncate(filepath.Join(a.dir, "council", "council.db"), 9000))
	p.stop()
	a.start()
	assert.Equal(t, 1, a.logs.FilterMessageSnippet("Raft log").Len())
	p.start()
	c.healthy(3)
	b.stop()
	p.stop()
	p.start()
	c.write(0, 2) // which takes the vote of a

	a.Close()
	a.Member = nil
	require.NoError(t, (&stored{Format: replica.Format + 1}).save(a.parts.Store))
	a.stop()
	require.ErrorIs(t, a.try(), ErrState)
}
