package member

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/examples/replicator/internal/nbd"
	"railyard/examples/replicator/internal/store"
	"railyard/internal/support/testenv"
)

// One disk fails each operation of a kind, after a delay. The long form sweeps that from 0 to beyond DiskTimeout, and -v logs the pauses.
func TestSlowlyFailingDiskGivesNoError(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	t.Parallel()
	delays := []int{10}
	if os.Getenv("RAILYARD_FULL") != "" {
		delays = []int{0, 1, 5, 10, 20, 30, 50, 100, 300, 900, 1500, 2500}
	}
	for _, role := range []string{"primary", "replica"} {
		for _, operation := range []string{"read", "write", "sync"} {
			for _, ms := range delays {
				t.Run(fmt.Sprintf("%s/%s/%dms", role, operation, ms), func(t *testing.T) {
					failSlowly(t, role == "primary", operation, time.Duration(ms)*time.Millisecond)
				})
			}
		}
	}
}

func failSlowly(t *testing.T, atPrimary bool, operation string, delay time.Duration) {
	c, victim := faultyVolume(t, func(c *Config) { c.Watch.Timeout = c.Settings.DiskTimeout })
	if !atPrimary {
		victim = c.hosts[(slices.Index(c.hosts, victim)+1)%3]
	}
	g := &guest{cluster: c, want: make([]byte, 3*store.Extent)}
	g.write(0, len(g.want), 2)
	c.awaitImage(victim, g.want)

	failures, repair := victim.failAfter(operation, delay)
	began, value := time.Now(), byte(2)
	c.until("service without the failing disk", func() bool {
		value++
		g.read(0, store.Block)
		g.read(0, len(g.want))
		g.write(store.Extent, store.Block, value)
		g.write(2*store.Extent+512, 512, value) // every member has to read the rest of this block
		g.do(func(d nbd.Device) error { return d.Flush(c.ctx) })
		return failures.Load() > 0 && !victim.Status().Open && time.Since(began) > victim.parts.Settings.DiskTimeout+delay
	})
	t.Logf("%d disk operations failed; the longest request took %v", failures.Load(), g.longest.Round(time.Millisecond))

	repair()
	c.healthy(3)
	g.read(0, len(g.want))
	victim.holds(store.Extent/store.Block, value)
}

func TestRepairThatDoesNotHoldIsAFailedDisk(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	virtually(t, func(t *testing.T) {
		c, p, _, _ := newVolume(t)
		looks := int64(0)
		alternate := func() error { // a large read may get past a block that is still in memory after its repair
			looks++
			if looks > 10000 {
				return nil // the test fails, instead of spinning
			}
			return &store.CorruptError{Offset: looks % 2 * store.Extent}
		}
		require.ErrorIs(t, p.View(c.ctx, 0, 2*store.Extent, alternate), nbd.ErrGone)
		c.reads(0, 1)
		require.Contains(t, p.Status().DiskFault, "a repair did not hold")

		p.stop()
		require.ErrorIs(t, c.healthy(2).View(c.ctx, 0, 2*store.Extent, alternate), syscall.EIO, "nobody can take over, so the read has to end")
	})
}

// awaitImage waits until a host's image begins with these bytes. Until then, memory covers for a disk that cannot read them.
func (c *cluster) awaitImage(h *host, want []byte) {
	c.until("the write to the image", func() bool {
		image, err := os.ReadFile(filepath.Join(h.dir, "image"))
		require.NoError(c.t, err)
		return bytes.HasPrefix(image, want)
	})
}

// failAfter has one kind of operation return EIO after a delay, until repair is called.
func (h *host) failAfter(operation string, delay time.Duration) (failures *atomic.Int64, repair func()) {
	repair = func() { h.faulty.fault.Store(nil) }
	h.t.Cleanup(repair)
	failures = new(atomic.Int64)
	h.faulty.fault.Store(new(func(what string) error {
		if what != operation {
			return nil
		}
		time.Sleep(delay)
		failures.Add(1)
		return syscall.EIO
	}))
	return failures, repair
}

// guest is a client that knows what the start of the volume holds, and accepts no error.
type guest struct {
	*cluster
	want    []byte
	longest time.Duration
}

func (g *guest) do(request func(nbd.Device) error) {
	g.t.Helper()
	began := time.Now()
	require.NoError(g.t, g.cluster.do(func(h *host) error { return request(h.Device()) }))
	g.longest = max(g.longest, time.Since(began))
}

func (g *guest) write(offset, length int, value byte) {
	g.t.Helper()
	data := bytes.Repeat([]byte{value}, length)
	g.do(func(d nbd.Device) error {
		return d.WriteAt(g.ctx, nbd.Write{Offset: int64(offset), Data: bytes.Clone(data)})
	})
	copy(g.want[offset:], data)
}

func (g *guest) read(offset, length int) {
	g.t.Helper()
	got := make([]byte, length)
	g.do(func(d nbd.Device) error { return d.ReadAt(g.ctx, got, int64(offset)) })
	require.True(g.t, bytes.Equal(g.want[offset:][:length], got), "wrong data in %d bytes at %d", length, offset)
}
