package demo

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"railyard/examples/replicator/internal/fio"
	"railyard/internal/support/ports"
)

// pattern is a load, and how many times the other's figure ours has to be.
type pattern struct {
	size, depth string
	least       float64
}

var patterns = []pattern{{"4k", "1", 1.0}, {"4k", "16", 1.5}, {"1m", "4", 1.5}}

const besideRun = 5 * time.Second // of fio, for each pattern, side and round

// side is one of the two: where its export is, and which processes serve it.
type side struct {
	uri     string
	pids    []int
	figures [][]float64       // writes a second, by pattern
	cpu     [][]time.Duration // of its processes, for each write, by pattern
}

// beside runs fio in turn on our volume and on a quorum of three of qemu-storage-daemon's, whose children are in memory. Ours is at level C
// in the folder of the trial: put it on a tmpfs.
func (t *trial) beside(ctx context.Context) error {
	peer, stop, err := t.quorum(ctx)
	if err != nil {
		return err
	}
	defer stop()
	primary, _, err := t.roles(ctx)
	if err != nil {
		return err
	}
	ours := &side{uri: uri(volume, primary.socket())}
	for _, m := range t.cluster.machines {
		ours.pids = append(ours.pids, m.process.Process.Pid)
	}
	rounds := t.count
	if rounds == 0 {
		rounds = 5
	}
	for _, s := range []*side{peer, ours} {
		s.figures, s.cpu = make([][]float64, len(patterns)), make([][]time.Duration, len(patterns))
	}
	for range rounds {
		for i, p := range patterns {
			for _, s := range []*side{peer, ours} {
				if err := s.measure(ctx, t.cfg, i, p); err != nil {
					return err
				}
			}
		}
	}
	return t.ratios(peer, ours)
}

func (s *side) measure(ctx context.Context, cfg Config, i int, p pattern) error {
	before := used(s.pids)
	r, err := fio.Run(ctx, s.uri, cfg.Dir, "--rw=randwrite", "--bs="+p.size, "--iodepth="+p.depth, "--time_based",
		fmt.Sprintf("--runtime=%d", besideRun/time.Second), fmt.Sprintf("--size=%d", cfg.Size))
	if err != nil {
		return err
	}
	s.figures[i] = append(s.figures[i], r.IOPS)
	s.cpu[i] = append(s.cpu[i], time.Duration(float64(used(s.pids)-before)/max(1, r.IOPS*besideRun.Seconds())))
	return nil
}

func (t *trial) ratios(peer, ours *side) error {
	w := tabwriter.NewWriter(t.cfg.Out, 0, 0, 2, ' ', 0)
	_, _ = fmt.Fprintln(w, "writes\tQEMU quorum IOPS\treplicator IOPS\tmedian ratio\ttarget\tQEMU CPU/write\treplicator CPU/write")
	missed := 0
	for i, p := range patterns {
		ratio := median(ours.figures[i]) / median(peer.figures[i])
		if ratio < p.least {
			missed++
		}
		_, _ = fmt.Fprintf(w, "%s, %s at a time\t%.0f\t%.0f\t%.2f\t%.1f\t%v\t%v\n", p.size, p.depth, median(peer.figures[i]),
			median(ours.figures[i]), ratio, p.least, median(peer.cpu[i]).Round(time.Microsecond),
			median(ours.cpu[i]).Round(time.Microsecond))
	}
	_ = w.Flush()
	if missed > 0 {
		return fmt.Errorf("%w: %d ratios are below target", ErrTrial, missed)
	}
	return nil
}

func median[T float64 | time.Duration](list []T) T {
	sorted := slices.Sorted(slices.Values(list))
	return sorted[len(sorted)/2]
}

// quorum starts the other side.
func (t *trial) quorum(ctx context.Context) (*side, func(), error) {
	var all []*helper
	stop := func() {
		for _, h := range all {
			h.stop()
		}
	}
	socket := filepath.Join(t.cfg.Dir, "quorum.sock")
	args := []string{"--nbd-server", "addr.type=unix,addr.path=" + socket}
	var votes strings.Builder
	votes.WriteString("driver=quorum,node-name=q,vote-threshold=2")
	free, err := ports.Free(nodes)
	if err != nil {
		return nil, nil, err
	}
	for i := range nodes {
		port := fmt.Sprint(free[i].Port())
		pid := filepath.Join(t.cfg.Dir, fmt.Sprintf("memory%d.pid", i))
		h, err := t.spawn(ctx, pid, "nbdkit", "-f", "-P", pid, "-i", "127.0.0.1", "-p", port, "memory", fmt.Sprint(t.cfg.Size))
		if err != nil {
			stop()
			return nil, nil, err
		}
		all = append(all, h)
		child := fmt.Sprintf("driver=nbd,server.type=inet,server.host=127.0.0.1,server.port=%s,node-name=c%d", port, i)
		args = append(args, "--blockdev", child)
		fmt.Fprintf(&votes, ",children.%d=c%d", i, i)
	}
	args = append(args, "--blockdev", votes.String(), "--export", "type=nbd,id=e,node-name=q,name="+volume+",writable=on")
	h, err := t.spawn(ctx, socket, "qemu-storage-daemon", args...)
	if err != nil {
		stop()
		return nil, nil, err
	}
	all = append(all, h)
	s := &side{uri: uri(volume, socket)}
	for _, h := range all {
		s.pids = append(s.pids, h.cmd.Process.Pid)
	}
	return s, stop, nil
}

// used is the processor time of processes, as Linux counts it: in ticks of 10 ms, in the fields 14 and 15 of stat.
func used(pids []int) time.Duration {
	var total int64
	for _, pid := range pids {
		text, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
		if err != nil {
			continue // it has gone, which fio tells
		}
		_, rest, _ := strings.Cut(string(text), ") ")
		fields := strings.Fields(rest)
		if len(fields) < 13 {
			continue
		}
		for _, f := range fields[11:13] {
			n, _ := strconv.ParseInt(f, 10, 64)
			total += n
		}
	}
	return time.Duration(total) * 10 * time.Millisecond
}
