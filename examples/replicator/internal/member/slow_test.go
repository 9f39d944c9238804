package member

import (
	"bytes"
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/examples/replicator/internal/replica"
	"railyard/internal/support/testenv"
	"railyard/rail/railtest"
)

const (
	slowRate = 1_000_000 // bytes a second
	// longWrite takes two seconds at slowRate, which is longer than Stall and DiskTimeout.
	longWrite = 2 << 20
)

// newSlowVolume is newVolume with the lease and the memory of a real node, and the shortest DiskTimeout.
func newSlowVolume(t *testing.T) (c *cluster, p, a, b *host) {
	c = newCluster(t)
	for _, h := range c.hosts[:3] {
		h.start(fresh, func(cfg *Config) {
			cfg.Settings.Lease = 600 * time.Millisecond
			cfg.Settings.Staging, cfg.Settings.Window, cfg.Settings.Pending = 16<<20, 32<<20, 16<<20
			cfg.Settings.DiskTimeout = time.Second
		})
	}
	c.write(0, 1)
	at := slices.Index(c.hosts, c.healthy(3))
	return c, c.hosts[at], c.hosts[(at+1)%3], c.hosts[(at+2)%3]
}

// slowTo limits the links from the host to others. The limit ends after a while, because a write that never arrives would hang the test.
func (h *host) slowTo(others ...*host) {
	for _, o := range others {
		wire := h.network.Wire(string(h.name), string(o.name))
		wire.Slow(railtest.Both, slowRate)
		end := time.AfterFunc(limit, func() { wire.Slow(railtest.Both, 0) })
		h.t.Cleanup(func() { end.Stop() })
	}
}

func (h *host) sentTo(o *host) uint64 { return h.links()[o.name].shown.Load().Stats().BytesOut }

func (h *host) writeLong(ctx context.Context, value byte) error {
	return h.Write(ctx, replica.Write{Length: longWrite, Data: bytes.Repeat([]byte{value}, longWrite)})
}

// keepWriting has two long writes open at the host, until the test ends or the host is no longer the primary.
func (h *host) keepWriting(c *cluster) {
	ctx, stop := context.WithCancel(c.ctx)
	var writers sync.WaitGroup
	c.t.Cleanup(func() {
		stop()
		writers.Wait()
	})
	for range 2 {
		writers.Go(func() {
			for ctx.Err() == nil && h.writeLong(ctx, 2) == nil {
				time.Sleep(time.Millisecond)
			}
		})
	}
	time.Sleep(300 * time.Millisecond)
}

func TestASlowStreamIsKept(t *testing.T) {
	virtually(t, func(t *testing.T) {
		c, p, a, b := newSlowVolume(t)
		p.slowTo(a, b)
		version, sent := p.parts.Council.Roster().Version, p.sentTo(a)
		const writes = 4
		for value := range byte(writes) {
			require.NoError(t, p.writeLong(c.ctx, value))
		}
		assert.Same(t, p, c.healthy(3))
		a.holds(0, writes-1)
		assert.InEpsilon(t, writes*longWrite, p.sentTo(a)-sent, 0.1, "each write is sent once")
		assert.Equal(t, version, p.parts.Council.Roster().Version, "no member has left the set in sync")
	})
}

func TestAMemberOnASlowLinkLeavesTheSetInSyncButCatchesUp(t *testing.T) {
	virtually(t, func(t *testing.T) {
		c, p, a, _ := newSlowVolume(t)
		p.slowTo(a)
		sent := p.sentTo(a)
		require.NoError(t, p.writeLong(c.ctx, 2))
		c.until("its drop", func() bool { return !slices.Contains(p.parts.Council.Roster().InSync, a.name) })
		c.healthy(3)
		a.holds(0, 2)
		assert.InEpsilon(t, longWrite, p.sentTo(a)-sent, 0.1)
	})
}

func TestAHandoverWaitsForTheWritesOnSlowLinks(t *testing.T) {
	virtually(t, func(t *testing.T) {
		c, p, a, b := newSlowVolume(t)
		p.slowTo(a, b)
		p.keepWriting(c)
		began := time.Now()
		_, err := p.Handover(c.ctx, a.name)
		require.NoError(t, err)
		assert.Less(t, time.Since(began), 12*time.Second)
	})
}

func TestAGrowWaitsForTheWritesOnSlowLinks(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	virtually(t, func(t *testing.T) {
		c, p, a, b := newSlowVolume(t)
		p.slowTo(a, b)
		p.keepWriting(c)
		began := time.Now()
		require.NoError(t, p.Grow(c.ctx, 2*volumeSize, nil))
		assert.Less(t, time.Since(began), 15*time.Second)
	})
}

// Clients wait during a handover, so it must not wait for an heir that is slower than the majority.
func TestAHandoverDoesNotPauseWritesForASlowHeir(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	virtually(t, func(t *testing.T) {
		c, p, a, _ := newSlowVolume(t)
		p.slowTo(a)
		var longest time.Duration
		for i := range 150 {
			if i == 16 { // the heir is a second behind
				p.tell(replica.Handover{To: a.name})
			}
			time.Sleep(10 * time.Millisecond)
			began := time.Now()
			require.NoError(t, p.Write(c.ctx, replica.Write{Length: 64 << 10, Data: make([]byte, 64<<10)}))
			longest = max(longest, time.Since(began))
		}
		assert.Greater(t, longest, 100*time.Millisecond, "writes have paused")
		assert.Less(t, longest, 2*time.Second)
	})
}
