package demo

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"time"

	"railyard/examples/replicator/internal/fio"
)

// speedRun is how long fio runs for each load, side and round.
const speedRun = time.Second

// speedLoad is a row of the speed table.
type speedLoad struct {
	name, pattern, block string
	depth, flushEvery    int
}

var speedLoads = []speedLoad{
	{"4 KiB random writes, depth 1", "randwrite", "4k", 1, 0},
	{"4 KiB random writes, depth 32", "randwrite", "4k", 32, 0},
	{"4 KiB writes, each flushed, depth 1", "randwrite", "4k", 1, 1},
	{"4 KiB writes, each flushed, depth 32", "randwrite", "4k", 32, 1},
	{"4 KiB random reads, depth 1", "randread", "4k", 1, 0},
	{"4 KiB random reads, depth 32", "randread", "4k", 32, 0},
	{"1 MiB sequential writes, depth 4", "write", "1m", 4, 0},
	{"1 MiB sequential reads, depth 4", "read", "1m", 4, 0},
}

// speed runs each load in turn on the volume and on QEMU's quorum driver over three servers that sync each write. All six copies are
// on one file system. It prints the medians of the rounds.
func (t *trial) speed(ctx context.Context) error {
	quorum, stop, err := t.durableQuorum(ctx)
	defer stop()
	if err != nil {
		return err
	}
	primary, _, err := t.roles(ctx)
	if err != nil {
		return err
	}
	ours, size := uri(volume, primary.socket()), fmt.Sprint("--size=", t.cfg.Size)
	for _, at := range []string{ours, quorum} {
		if _, err := fio.Run(ctx, at, t.cfg.Dir, size, "--rw=write", "--bs=1m", "--iodepth=4", "--end_fsync=1"); err != nil {
			return err
		}
	}
	t.say("| load | replicator, requests/s | QEMU quorum, requests/s | ratio |\n|---|---|---|---|")
	for _, l := range speedLoads {
		var own, other, ratios []float64
		for range cmp.Or(t.count, 5) {
			a, err := t.rate(ctx, ours, l)
			if err != nil {
				return err
			}
			b, err := t.rate(ctx, quorum, l)
			if err != nil {
				return err
			}
			own, other, ratios = append(own, a), append(other, b), append(ratios, a/b)
		}
		t.say("| %s | %.0f | %.0f | %.2f |", l.name, median(own), median(other), median(ratios))
	}
	return nil
}

// rate returns the requests per second of one run.
func (t *trial) rate(ctx context.Context, at string, l speedLoad) (float64, error) {
	r, err := fio.Run(ctx, at, t.cfg.Dir, fmt.Sprint("--size=", t.cfg.Size), "--rw="+l.pattern, "--bs="+l.block,
		fmt.Sprint("--iodepth=", l.depth), fmt.Sprint("--fsync=", l.flushEvery), fmt.Sprint("--randseed=", rand.Int32()),
		"--time_based", fmt.Sprint("--runtime=", speedRun.Seconds()))
	return r.IOPS + r.ReadIOPS, err
}

// durableQuorum starts the other side, and returns its URI. Stop is to be called even after an error. All of it uses Unix sockets,
// because some releases of qemu-nbd wait for delayed ACKs over TCP.
func (t *trial) durableQuorum(ctx context.Context) (at string, stop func(), err error) {
	var all []*helper
	stop = func() {
		for _, h := range all {
			h.stop()
		}
	}
	serve := func(socket string, args ...string) error {
		h, err := t.spawn(ctx, socket, "qemu-nbd", append([]string{"--persistent", "--shared=2", "--socket=" + socket}, args...)...)
		if err == nil {
			all = append(all, h)
		}
		return err
	}
	var options strings.Builder
	options.WriteString("driver=quorum,vote-threshold=2,read-pattern=fifo")
	for i := range nodes {
		image := filepath.Join(t.cfg.Dir, fmt.Sprint("copy", i))
		if err := system("fallocate", "--length", fmt.Sprint(t.cfg.Size), image); err != nil {
			return "", stop, err
		}
		if err := serve(image+".sock", "--format=raw", "--cache=writethrough", image); err != nil {
			return "", stop, err
		}
		fmt.Fprintf(&options, ",children.%[1]d.driver=nbd,children.%[1]d.server.type=unix,children.%[1]d.server.path=%[2]s.sock",
			i, image)
	}
	socket := filepath.Join(t.cfg.Dir, "quorum.sock")
	err = serve(socket, "--image-opts", options.String())
	return uri("", socket), stop, err
}
