package demo

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"time"

	"railyard/examples/replicator/internal/fio"
	"railyard/examples/replicator/internal/node"
)

const (
	loadTime  = 4 * time.Second // of the write phase of one run of fio
	loadBlock = 16 << 10
)

// region is a range that fio writes exactly once. Each block repeats the pattern and its offset. A checksum alone would accept the data
// of an earlier run, and hide a lost write.
type region struct {
	offset, size int64
	pattern      uint32
}

func newRegion(offset, size int64) region { return region{offset, size, rand.Uint32()} }

// verified has fio write a region in random order and read all of it back.
func (t *trial) verified(ctx context.Context, socket string, r region, options ...string) error {
	ctx, cancel := context.WithTimeout(ctx, longest)
	defer cancel()
	_, err := fio.Run(ctx, uri(volume, socket), t.cfg.Dir, append(options, "--rw=randwrite", "--iodepth=8", "--verify=pattern",
		"--verify_fatal=1", fmt.Sprintf("--verify_pattern=0x%08x%%o", r.pattern), fmt.Sprint("--bs=", loadBlock),
		fmt.Sprint("--offset=", r.offset), fmt.Sprint("--size=", r.size))...)
	return err
}

// preserving wraps a trial so that it also checks data that were written before it, in the half of the volume that it leaves alone.
func (t *trial) preserving(do func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		r := newRegion(t.cfg.Size/2, t.cfg.Size/2)
		if err := t.verified(ctx, t.cluster.machines[0].socket(), r); err != nil {
			return err
		}
		if err := do(ctx); err != nil {
			return err
		}
		socket := t.cluster.machines[0].socket()
		if t.verified(ctx, socket, region{r.offset, r.size, ^r.pattern}, "--verify_only") == nil {
			return fmt.Errorf("%w: this fio accepts a wrong pattern, so it proves nothing", ErrTrial)
		}
		return t.verified(ctx, socket, r, "--verify_only")
	}
}

// underLoad calls do while fio writes to the first half of the volume, and waits until all nodes are in sync. It returns how much the
// longest write since the call exceeds the longest before it.
func (t *trial) underLoad(ctx context.Context, what, socket string, do func() error) (time.Duration, error) {
	var first uint64
	if _, err := t.cluster.until(ctx, "a primary", func(s node.Status) bool { first = s.Last.Sequence; return true }); err != nil {
		return 0, err
	}
	size, log := t.cfg.Size/2, filepath.Join(t.cfg.Dir, "latency")
	rate := fmt.Sprint("--rate=,", size/int64(loadTime/time.Second))
	working, done := context.WithCancel(ctx)
	defer done()
	ended := make(chan error, 1)
	go func() {
		defer done()
		err := t.verified(ctx, socket, newRegion(0, size), rate, "--write_lat_log="+log, "--log_unix_epoch=1")
		for err == nil && working.Err() == nil {
			err = t.verified(ctx, socket, newRegion(0, size), rate)
		}
		ended <- err
	}()
	_, err := t.cluster.until(working, "fio writing", func(s node.Status) bool { return s.Last.Sequence > first+uint64(size/loadBlock/4) })
	began := time.Now()
	if err == nil {
		err = do()
	}
	took := time.Since(began)
	done()
	if err := errors.Join(err, <-ended); err != nil {
		return 0, fmt.Errorf("%s: %w", what, err)
	}
	slow, err := slowest(log+"_clat.1.log", began)
	if err != nil {
		return 0, err
	}
	added := max(0, slow.since-slow.before)
	t.say("%-26s took %6v; err=0, verified; longest request %v (at +%.1fs), added %v", what, took.Round(time.Millisecond),
		slow.since.Round(time.Millisecond), slow.when.Seconds(), added.Round(time.Millisecond))
	return added, t.cluster.even(ctx)
}

// reconnecting exports a node's volume at a socket through qemu-storage-daemon, which reconnects when the node restarts.
func (t *trial) reconnecting(ctx context.Context, m *machine) (socket string, client *helper, err error) {
	socket = filepath.Join(t.cfg.Dir, "steady.sock")
	device := "driver=nbd,node-name=d,server.type=unix,server.path=" + m.socket() + ",export=" + volume +
		",reconnect-delay=300,open-timeout=30"
	client, err = t.spawn(ctx, socket, "qemu-storage-daemon", "--blockdev", device, "--nbd-server", "addr.type=unix,addr.path="+socket,
		"--export", "type=nbd,id=e,node-name=d,name="+volume+",writable=on")
	return socket, client, err
}
