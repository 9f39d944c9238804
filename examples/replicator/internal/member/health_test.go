package member

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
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
)

// faultyDisk passes each operation to a fault first. Its files cannot be resized.
type faultyDisk struct {
	dir    store.Dir
	fault  atomic.Pointer[func(what string) error]
	medium atomic.Pointer[medium] // under the image; nil: it has no bad sectors
}

type faultyFile struct {
	store.File
	disk  *faultyDisk
	image bool
}

func (d *faultyDisk) Open(name string, size int64) (store.File, bool, error) {
	f, made, err := d.dir.Open(name, size)
	return faultyFile{f, d, name == "image"}, made, err
}

func (d *faultyDisk) check(what string) error {
	if fault := d.fault.Load(); fault != nil {
		return (*fault)(what)
	}
	return nil
}

func (f faultyFile) ReadAt(p []byte, offset int64) (int, error) {
	if err := f.disk.check("read"); err != nil {
		return 0, err
	}
	if m := f.disk.medium.Load(); m != nil && f.image {
		if err := m.read(offset, len(p)); err != nil {
			return 0, err
		}
	}
	return f.File.ReadAt(p, offset)
}

func (f faultyFile) WriteAt(p []byte, offset int64) (int, error) {
	if err := f.disk.check("write"); err != nil {
		return 0, err
	}
	if m := f.disk.medium.Load(); m != nil && f.image {
		m.written(offset, len(p))
	}
	return f.File.WriteAt(p, offset)
}

func (f faultyFile) Sync() error {
	if err := f.disk.check("sync"); err != nil {
		return err
	}
	return f.File.Sync()
}

func shortDeadline(c *Config) { c.Settings.DiskTimeout = 2 * time.Second }

// faultyVolume is newVolume on disks that can fail. It runs in real time: the store waits for a disk under its locks, and virtual time
// stands still while a goroutine waits for a lock.
func faultyVolume(t *testing.T, options ...func(*Config)) (c *cluster, p *host) {
	t.Parallel()
	c = newCluster(t)
	for _, h := range c.hosts[:3] {
		h.faulty = &faultyDisk{dir: store.Dir(h.dir)}
		h.start(append([]func(*Config){fresh, shortDeadline}, options...)...)
	}
	c.write(0, 1)
	return c, c.healthy(3)
}

// fail has one kind of operation fail, or with a nil error hang, until repair is called.
func (h *host) fail(operation string, err error) (repair func()) {
	ctx, repair := context.WithCancel(h.t.Context())
	h.faulty.fault.Store(new(func(what string) error {
		if what == operation && err == nil {
			<-ctx.Done()
		}
		if what == operation && ctx.Err() == nil {
			return err
		}
		return nil
	}))
	return repair
}

func TestPrimaryWithAFailedDiskStepsAsideAndRejoins(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	t.Parallel()
	for name, fault := range map[string]struct {
		operation string
		err       error
	}{"syncs hang": {"sync", nil}, "syncs fail": {"sync", syscall.EIO}, "reads hang": {"read", nil}, "reads fail": {"read", syscall.EIO}} {
		t.Run(name, func(t *testing.T) {
			c, p := faultyVolume(t)
			repair := p.fail(fault.operation, fault.err)
			c.until("another primary", func() bool {
				c.write(1, 2)
				c.reads(0, 1)
				s, _ := p.Stand()
				return s.Primary != p.name
			})
			assert.Positive(t, p.logs.FilterMessage("the disk has failed").Len())
			c.write(2, 3)
			if fault.operation == "sync" {
				assert.Contains(t, c.waits(p, replica.WaitDisk).Reason, "given up its roles")
				other := c.healthy(2)
				assert.Contains(t, c.waits(other, replica.WaitDisk).Reason, string(p.name))
				assert.Equal(t, []replica.Name{p.name}, other.Status().Degraded)
			}
			repair()
			c.healthy(3)
			p.holds(1, 2)
			p.holds(2, 3)
		})
	}
}

func TestBadSectorIsRepaired(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	c, p := faultyVolume(t)
	repaired := func() bool { return p.logs.FilterMessageSnippet("were repaired").Len() > 0 }
	c.awaitImage(p, []byte{1})
	p.faulty.fault.Store(new(func(what string) error {
		if what == "read" && !repaired() {
			return syscall.EIO
		}
		return nil
	}))
	c.until("the repair", func() bool {
		c.reads(0, 1)
		return repaired()
	})
	p.holds(0, 1)
}

func TestGrowChangesNothingIfOneMemberCannotAllocate(t *testing.T) {
	virtually(t, testGrowChangesNothingIfOneMemberCannotAllocate)
}

func testGrowChangesNothingIfOneMemberCannotAllocate(t *testing.T) {
	c, p, a, b := newVolume(t)
	a.stop()
	a.faulty = &faultyDisk{dir: store.Dir(a.dir)}
	a.start()
	c.healthy(3)
	err := b.Grow(c.ctx, 2*volumeSize, nil)
	require.ErrorIs(t, err, ErrRefused)
	require.ErrorContains(t, err, string(a.name))
	c.until("the release of the space", func() bool {
		return !slices.ContainsFunc([]*host{p, a, b}, func(h *host) bool {
			info, err := os.Stat(filepath.Join(h.dir, "image"))
			return err != nil || info.Size() != volumeSize || h.Device().Size() != volumeSize
		})
	})
	c.write(1, 2)
}

func TestReplaceKeepsTheNumberOfCopies(t *testing.T) { virtually(t, testReplaceKeepsTheNumberOfCopies) }

func testReplaceKeepsTheNumberOfCopies(t *testing.T) {
	c, p, a, b := newVolume(t)
	require.ErrorIs(t, p.Replace(c.ctx, a.name, b.name, nil), ErrRefused)

	x := c.hosts[3]
	interrupted, cancel := context.WithCancel(c.ctx)
	defer cancel()
	err := p.Replace(interrupted, a.name, x.name, func(p Progress) {
		if strings.HasPrefix(p.Step, "waiting for "+string(x.name)) {
			cancel()
		}
	})
	require.ErrorIs(t, err, context.Canceled)
	x.start()
	c.healthy(4)
	require.ErrorIs(t, p.Replace(c.ctx, b.name, x.name, nil), ErrRefused)
	require.NoError(t, b.Replace(c.ctx, a.name, x.name, nil), "the interrupted command can be repeated")
	for _, h := range []*host{p, b, x} {
		assert.NotContains(t, h.parts.Council.Stored().Members, a.name, "%s still counts on its vote", h.name)
	}
}

// The damage reaches a by a resync. Its checksum has to come along, or a could not recognize the last good copy when it resyncs b.
func TestResyncFromASecondDamagedCopyKeepsTheGoodBlock(t *testing.T) {
	virtually(t, testResyncFromASecondDamagedCopyKeepsTheGoodBlock)
}

func testResyncFromASecondDamagedCopyKeepsTheGoodBlock(t *testing.T) {
	c, p, a, b := newVolume(t)
	b.stop()
	c.write(100, 2)
	c.healthy(2)
	a.stop()
	p.stop()
	p.rot(0)
	require.NoError(t, os.Remove(filepath.Join(a.dir, "image")))
	p.start()
	a.start()
	c.healthy(2)
	_, err := p.Handover(c.ctx, a.name)
	require.NoError(t, err)
	p.stop()
	b.start()
	c.until("the good block", func() bool {
		got := make([]byte, store.Block)
		return a.Device().ReadAt(c.ctx, got, 0) == nil && got[7] == 1
	})
	b.holds(0, 1)
}

func TestVerifyEndsWithItsContext(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	t.Parallel() // in real time, like faultyVolume
	c := newCluster(t)
	for _, h := range c.hosts[:3] {
		h.faulty = &faultyDisk{dir: store.Dir(h.dir)}
		h.start(fresh)
	}
	require.NoError(t, c.do(func(h *host) error { return h.Device().WriteAt(c.ctx, nbd.Write{Data: []byte{1}}) }))
	p := c.healthy(3)
	var reads atomic.Int32
	p.faulty.fault.Store(new(func(what string) error {
		if what == "read" {
			reads.Add(1)
			time.Sleep(100 * time.Millisecond)
		}
		return nil
	}))
	ctx, cancel := context.WithCancel(c.ctx)
	defer cancel()
	_, err := p.Compare(ctx, func(p Progress) {
		if p.Step == "comparing" {
			cancel()
		}
	})
	require.ErrorIs(t, err, context.Canceled)
	c.until("the end of the verification", func() bool { return !p.Status().Verifying })
	assert.Less(t, int(reads.Load()), volumeSize/store.Extent)
}
