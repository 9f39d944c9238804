package member

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/examples/replicator/internal/nbd"
	"railyard/examples/replicator/internal/replica"
	"railyard/examples/replicator/internal/store"
	"railyard/internal/support/testenv"
	"railyard/rail/railtest"
)

// medium is the surface under an image.
type medium struct {
	mu     sync.Mutex
	bad    map[int64]bool // offsets of the sectors that cannot be read; true: a write heals it
	failed int            // reads
}

// spoil gives the host's image bad sectors.
func (h *host) spoil(heal bool, offsets ...int64) *medium {
	m := &medium{bad: make(map[int64]bool)}
	for _, at := range offsets {
		m.bad[at] = heal
	}
	h.faulty.medium.Store(m)
	return m
}

func (m *medium) read(offset int64, length int) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	for at := range m.bad {
		if offset <= at && at < offset+int64(length) {
			m.failed++
			return syscall.EIO
		}
	}
	return nil
}

func (m *medium) written(offset int64, length int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for at, heals := range m.bad {
		if heals && offset <= at && at < offset+int64(length) {
			delete(m.bad, at)
		}
	}
}

func (m *medium) counts() (bad, failed int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.bad), m.failed
}

// filledVolume is faultyVolume with data all over its images. Its disks have the usual deadline, so only an error fails them.
func filledVolume(t *testing.T) (g *guest, p, a, b *host) {
	c, _ := faultyVolume(t, func(c *Config) { c.Settings.DiskTimeout = limit })
	g = &guest{cluster: c, want: make([]byte, volumeSize)}
	for at := 0; at < volumeSize; at += 2 * store.Extent {
		g.write(at, 2*store.Extent, byte(at/store.Extent+1))
	}
	for _, h := range c.running() {
		c.awaitImage(h, g.want)
	}
	p = c.healthy(3)
	at := slices.Index(c.hosts, p)
	return g, p, c.hosts[(at+1)%3], c.hosts[(at+2)%3]
}

func (h *host) diskFailures() int { return h.logs.FilterMessage("the disk has failed").Len() }

// everyExtent returns an offset in each extent.
func everyExtent() (offsets []int64) {
	for e := range int64(volumeSize / store.Extent) {
		offsets = append(offsets, e*store.Extent+e%16*store.Block)
	}
	return offsets
}

func TestSectorsThatHealAreReadOnceAndAreNoFailure(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	g, p, _, _ := filledVolume(t)
	m := p.spoil(true, everyExtent()...)
	g.read(0, volumeSize)
	g.until("the rewrites", func() bool {
		bad, _ := m.counts()
		return bad == 0
	})
	g.read(0, volumeSize)
	_, failed := m.counts()
	assert.Equal(t, len(everyExtent()), failed)
	assert.Zero(t, p.diskFailures())
}

func TestSectorsThatHealAreNoFailureInUpkeep(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	g, p, a, b := filledVolume(t)
	media := []*medium{p.spoil(true, everyExtent()[:32]...), a.spoil(true, everyExtent()[32:]...)}
	result, err := p.Compare(g.ctx, nil)
	require.NoError(t, err)
	assert.Zero(t, result.Unrecoverable)
	media = append(media, b.spoil(true, everyExtent()...))
	require.NoError(t, b.parts.Store.Scrub(g.ctx, b.Damaged))
	g.until("the rewrites", func() bool {
		return !slices.ContainsFunc(media, func(m *medium) bool {
			bad, _ := m.counts()
			return bad > 0
		})
	})
	assert.Zero(t, p.diskFailures()+a.diskFailures()+b.diskFailures())
}

func TestDeadSectorsAreServedFromTheOnlyOtherCopy(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	g, p, _, b := filledVolume(t)
	b.wipe()
	p.spoil(false, everyExtent()...)
	g.read(0, volumeSize)
	g.until("the verdict", func() bool { return p.diskFailures() > 0 })
	g.read(0, volumeSize)
	g.write(100, 200, 0xaa)
	g.read(0, store.Extent)

	b.start()
	g.awaitImage(b, g.want)
}

// A failed read says nothing about the other blocks in it. They are read again if no other member has them.
func TestNeighborOfABadSectorIsTheLastCopy(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	g, p, a, b := filledVolume(t)
	p.spoil(true, 0)
	a.spoil(false, store.Block)
	b.spoil(false, store.Block)
	g.read(0, store.Extent)
}

func TestWriteWaitsForFewReadsOfAVerification(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	t.Parallel()
	for _, atPrimary := range []bool{false, true} {
		t.Run(fmt.Sprint("at the primary: ", atPrimary), func(t *testing.T) {
			g, p, a, b := filledVolume(t)
			slow := []*host{a, b}
			if atPrimary {
				slow = []*host{p}
			}
			var reads atomic.Int32
			held, release := context.WithCancel(g.ctx)
			defer release()
			logged := p.parts.Store.Sequence() + 1
			for _, h := range slow { // a read waits until the write is in the primary's log, and all but the first few until it has ended
				var own atomic.Int32
				h.faulty.fault.Store(new(func(what string) error {
					if what != "read" {
						return nil
					}
					reads.Add(1)
					few := own.Add(1) <= replica.MaxUpkeep
					for held.Err() == nil && (!few || p.parts.Store.Sequence() < logged) {
						time.Sleep(time.Millisecond)
					}
					return nil
				}))
			}
			p.Verify()
			g.until("the first reads", func() bool { return reads.Load() >= 2 })
			time.Sleep(2 * p.parts.Settings.Beat) // lets comparisons pile up, if they do
			g.write(volumeSize-store.Block, store.Block, 0xaa)
			release()
			g.until("the end of the verification", func() bool { return !p.Status().Verifying })
		})
	}
}

func TestVerificationFillsALongPath(t *testing.T) {
	virtually(t, func(t *testing.T) {
		const roundTrip = 50 * time.Millisecond
		c, p, a, b := newVolume(t)
		for block := int64(0); block < volumeSize/store.Block; block += replica.ExtentBlocks {
			c.write(block, 1)
		}
		for _, h := range []*host{a, b} {
			p.network.Wire(string(p.name), string(h.name)).Delay(railtest.Both, roundTrip/2)
		}
		time.Sleep(time.Second)
		began := time.Now()
		_, err := p.Compare(c.ctx, nil)
		require.NoError(t, err)
		assert.Less(t, time.Since(began), 8*roundTrip, "four of the 64 extents at a time would take 16 round trips")
	})
}

func TestVerificationRepairsAnExtentThatAWriteHasOvertaken(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	g, p, a, b := filledVolume(t)
	a.rot((volumeSize - store.Extent) / store.Block)
	releases := []func(){a.fail("read", nil), b.fail("read", nil)}
	p.Verify()
	g.until("the last comparison to be sent", func() bool {
		s := p.Status()
		return s.Verifying && !slices.ContainsFunc(s.Peers, func(x replica.PeerStatus) bool { return x.Total == 0 || x.Left > 0 })
	})
	logged := p.parts.Store.Sequence() + 1
	go func() {
		for p.parts.Store.Sequence() < logged && g.ctx.Err() == nil {
			time.Sleep(time.Millisecond)
		}
		time.Sleep(p.parts.Settings.Beat) // lets the record arrive; if it is late, the test only covers less
		for _, release := range releases {
			release()
		}
	}()
	g.write(volumeSize-store.Block, store.Block, 0xaa)
	g.until("the end of the verification", func() bool { return !p.Status().Verifying })
	assert.EqualValues(t, 1, p.Status().Differs)
	g.awaitImage(a, g.want)
}

func TestTrimReachesEveryImage(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	g, _, a, _ := filledVolume(t)
	a.stop()
	from, to := store.Block+100, volumeSize-store.Extent-100
	g.do(func(d nbd.Device) error {
		return d.Trim(g.ctx, nbd.Range{Offset: int64(from), Length: int64(to - from)})
	})
	clear(g.want[from:to])
	for range 20 { // the log drops the trim, so it takes a resync
		g.write(store.Extent+512, store.Extent, 0xaa)
	}
	a.start()
	g.read(0, volumeSize)
	for _, h := range g.running() {
		g.awaitImage(h, g.want)
	}
}

// A copy has such blocks if a release without stale blocks in its index has opened it after a crash in a trim.
func TestTrimmedBlockThatIsBadInEveryCopyIsRepaired(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	g, p, _, _ := filledVolume(t)
	trimmed := nbd.Range{Offset: store.Block, Length: 3 * store.Extent}
	g.do(func(d nbd.Device) error { return d.Trim(g.ctx, trimmed) })
	clear(g.want[trimmed.Offset:][:trimmed.Length])
	for _, h := range g.running() {
		g.awaitImage(h, g.want)
	}
	g.write(0, store.Block, 9) // once this is in an image, the zeroing there is over
	for _, h := range g.running() {
		g.awaitImage(h, g.want)
		h.rot(1)
		h.rot(replica.ExtentBlocks)
	}
	g.read(0, store.Extent)
	result, err := p.Compare(g.ctx, nil)
	require.NoError(t, err)
	assert.Zero(t, result.Unrecoverable)
	for _, h := range g.running() {
		g.awaitImage(h, g.want)
	}
}
