package demo

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"railyard/examples/replicator/internal/fio"
)

const (
	killRun  = 8 * time.Second // of fio, for each kill
	killDown = time.Second     // until the node is started again
)

// kills kills each node in turn while fio writes and verifies through a client that reconnects (qemu-storage-daemon), which is connected to
// the first node. Each run of fio has to end without an error, with all it wrote.
func (t *trial) kills(ctx context.Context) error {
	count := t.count
	if count == 0 {
		count = 20
	}
	socket, steady, err := t.reconnecting(ctx, t.cluster.machines[0])
	if err != nil {
		return err
	}
	defer steady.stop()
	good := 0
	for n := range count {
		m := t.cluster.machines[n%nodes]
		primary, _, err := t.roles(ctx)
		if err != nil {
			return err
		}
		role := "replica"
		if m == primary {
			role = "primary"
		}
		report, err := t.killOnce(ctx, m, socket)
		if err != nil {
			t.say("kill %2d: %s (%s): %v", n+1, m.name, role, err)
			continue
		}
		good++
		t.say("kill %2d: %s (%s): err=0, all that was written verified; longest write %v", n+1, m.name, role,
			report.Longest.Round(time.Millisecond))
	}
	t.say("%d of %d", good, count)
	if good < count {
		return fmt.Errorf("%w: %d of %d kills went wrong", ErrTrial, count-good, count)
	}
	return nil
}

func (t *trial) killOnce(ctx context.Context, m *machine, socket string) (fio.Report, error) {
	type result struct {
		report fio.Report
		err    error
	}
	ended := make(chan result, 1)
	running, end := context.WithTimeout(ctx, longest)
	defer end()
	go func() {
		report, err := fio.Run(running, uri(volume, socket), t.cfg.Dir, "--rw=randwrite", "--bsrange=4k-64k", "--iodepth=8", "--time_based",
			fmt.Sprintf("--runtime=%d", killRun/time.Second), fmt.Sprintf("--size=%d", t.cfg.Size/4), "--verify=crc32c",
			"--verify_backlog=256", "--verify_fatal=1", "--do_verify=1", fmt.Sprintf("--randseed=%d", rand.Uint32()))
		ended <- result{report, err}
	}()
	time.Sleep(killRun/4 + rand.N(killRun/4))
	m.kill()
	time.Sleep(killDown)
	err := t.cluster.start(m)
	r := <-ended
	if err == nil {
		err = r.err
	}
	if err == nil {
		err = t.cluster.calm(ctx)
	}
	return r.report, err
}
