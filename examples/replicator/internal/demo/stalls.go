package demo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"
	"time"

	"railyard/examples/replicator/internal/fio"
	"railyard/examples/replicator/internal/node"
)

const (
	stallRun  = 3 * time.Second // of fio; the failure comes after a quarter of a second, and lasts to the end
	stallRate = 200             // writes a second
)

// failure is a row of the table of stalls. Do causes it, given the primary and the replica that has no client, and returns its remedy.
type failure struct {
	name string
	do   func(primary, replica *machine) (undo func() error, err error)
}

func (t *trial) failures() []failure {
	nothing := func() error { return nil }
	cut := func(n *network) (func() error, error) {
		n.cut()
		return func() error { n.join(); return nil }, nil
	}
	freeze := func(m *machine) (func() error, error) {
		m.signal(syscall.SIGSTOP)
		return func() error { m.signal(syscall.SIGCONT); return nil }, nil
	}
	restart := func(m *machine) func() error { return func() error { return t.cluster.start(m) } }
	kill := func(m *machine) (func() error, error) {
		m.kill()
		return restart(m), nil
	}
	return []failure{
		{"none", func(_, _ *machine) (func() error, error) { return nothing, nil }},
		{"the first network goes silent", func(_, _ *machine) (func() error, error) { return cut(t.cluster.networks[0]) }},
		{"the second network goes silent", func(_, _ *machine) (func() error, error) { return cut(t.cluster.networks[1]) }},
		{"a replica is killed", func(_, r *machine) (func() error, error) { return kill(r) }},
		{"a replica goes silent", func(_, r *machine) (func() error, error) { return freeze(r) }},
		{"the primary is stopped (SIGTERM)", func(p, _ *machine) (func() error, error) { return restart(p), p.terminate() }},
		{"the primary is killed", func(p, _ *machine) (func() error, error) { return kill(p) }},
		{"the primary goes silent", func(p, _ *machine) (func() error, error) { return freeze(p) }},
	}
}

// stalls prints the longest write of a client at a surviving node, for each kind of failure.
func (t *trial) stalls(ctx context.Context) error {
	t.say("| failure | longest write, median | worst |\n|---|---|---|")
	for _, f := range t.failures() {
		var longest []time.Duration
		for range cmp.Or(t.count, 3) {
			d, err := t.stall(ctx, f)
			if err != nil {
				return fmt.Errorf("%s: %w", f.name, err)
			}
			longest = append(longest, d)
		}
		t.say("| %s | %d ms | %d ms |", f.name, median(longest).Milliseconds(), slices.Max(longest).Milliseconds())
	}
	return nil
}

func (t *trial) stall(ctx context.Context, f failure) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(ctx, longest)
	defer cancel()
	var first uint64
	primary, err := t.cluster.until(ctx, "all nodes and rails", func(s node.Status) bool {
		first = s.Last.Sequence
		return len(s.Roster.InSync) == nodes && len(s.Degraded) == 0 && allRailsUp(s)
	})
	if err != nil {
		return 0, err
	}
	others := slices.DeleteFunc(slices.Clone(t.cluster.machines), func(m *machine) bool { return m == primary })
	// fio ends without NBD's disconnect, so an earlier run may have left this node barred.
	if err := t.command(ctx, primary, "admit", string(others[0].address)); err != nil {
		return 0, err
	}
	var report fio.Report
	ended := make(chan error, 1)
	writing, done := context.WithCancel(ctx)
	defer done()
	go func() {
		defer done()
		var err error
		report, err = fio.Run(ctx, uri(volume, others[0].socket()), t.cfg.Dir, "--rw=randwrite", "--bs=4k", "--time_based",
			fmt.Sprint("--size=", t.cfg.Size), fmt.Sprint("--rate_iops=", stallRate), fmt.Sprint("--runtime=", stallRun.Seconds()))
		ended <- err
	}()
	var undo func() error
	_, err = t.cluster.until(writing, "fio writing", func(s node.Status) bool { return s.Last.Sequence > first+stallRate/4 })
	if err == nil {
		undo, err = f.do(primary, others[1])
	} else {
		err = fmt.Errorf("%w: fio has hardly written before the failure was due: %w", ErrTrial, err)
	}
	if err := errors.Join(err, <-ended); err != nil {
		return 0, err
	}
	return report.Longest, undo()
}

func allRailsUp(s node.Status) bool {
	return !slices.ContainsFunc(s.Members, func(m node.Reach) bool {
		return len(m.Rails) < 2 || slices.ContainsFunc(m.Rails, func(r node.Rail) bool { return r.State != "up" })
	})
}
