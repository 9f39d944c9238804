package demo

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"railyard/examples/replicator/internal/fio"
)

// Times of the trial: quiet before a fault, the fault, and what comes after it while fio goes on.
const (
	quiet   = 4 * time.Second
	broken  = 4 * time.Second
	longest = 5 * time.Minute // of one run of fio
)

// fault is what is done to a cluster, and undone; most says how much longer than without it a write may take.
type fault struct {
	what    string
	most    time.Duration
	do      func() error
	undo    func() error
	returns bool // a node that was away has to come back while fio goes on
}

// pauses runs fio at the primary for each fault: 4 KiB writes, 4 at a time. The longest write since the fault is compared with the longest
// before it, in the same run.
func (t *trial) pauses(ctx context.Context) error {
	failed := 0
	for range max(1, t.count) {
		primary, replica, err := t.roles(ctx)
		if err != nil {
			return err
		}
		for _, f := range t.faults(replica) {
			good, err := t.pause(ctx, primary, f)
			if err != nil {
				return fmt.Errorf("%s: %w", f.what, err)
			}
			if !good {
				failed++
			}
		}
	}
	if failed > 0 {
		return fmt.Errorf("%w: %d pauses were too long", ErrTrial, failed)
	}
	return nil
}

func (t *trial) faults(replica *machine) []fault {
	nothing := func() error { return nil }
	return []fault{
		{what: "nothing", most: time.Hour, do: nothing, undo: nothing},
		{what: "a replica is stopped for 4 s", most: 50 * time.Millisecond, returns: true,
			do:   func() error { replica.signal(syscall.SIGSTOP); return nil },
			undo: func() error { replica.signal(syscall.SIGCONT); return nil }},
		{what: "a replica is killed, and is back", most: 50 * time.Millisecond, returns: true,
			do:   func() error { replica.kill(); return nil },
			undo: func() error { return t.cluster.start(replica) }},
		{what: "a network is cut for 4 s", most: 250 * time.Millisecond,
			do:   func() error { t.cluster.networks[1].cut(); return nil },
			undo: func() error { t.cluster.networks[1].join(); return nil }},
	}
}

// pause has one fault. Not good: writes took too long.
func (t *trial) pause(ctx context.Context, primary *machine, f fault) (good bool, err error) {
	running, end := context.WithTimeout(ctx, longest)
	defer end()
	ended := make(chan error, 1)
	var report fio.Report
	log := filepath.Join(t.cfg.Dir, "latency-"+strings.ReplaceAll(f.what, " ", "-"))
	seconds := int((quiet + broken + quiet) / time.Second)
	go func() {
		var err error
		report, err = fio.Run(running, uri(volume, primary.socket()), t.cfg.Dir, "--rw=randwrite", "--bs=4k", "--iodepth=4", "--time_based",
			fmt.Sprintf("--runtime=%d", seconds), fmt.Sprintf("--size=%d", t.cfg.Size), "--write_lat_log="+log, "--log_unix_epoch=1")
		ended <- err
	}()
	began := time.Now()
	time.Sleep(quiet)
	at := time.Now()
	if err := f.do(); err != nil {
		return false, err
	}
	time.Sleep(broken)
	err = f.undo()
	back := ""
	if err == nil && f.returns {
		if err = t.cluster.calm(ctx); err == nil {
			back = fmt.Sprintf("; in sync again %v after it, %s", time.Since(at).Round(10*time.Millisecond), under(began, seconds))
		}
	}
	if failed := <-ended; err == nil {
		err = failed
	}
	if err != nil {
		return false, err
	}
	slow, err := slowest(log+"_clat.1.log", at)
	if err != nil {
		return false, err
	}
	added := max(0, slow.since-slow.before)
	verdict := "good"
	if good = added <= f.most; !good {
		verdict = "TOO LONG"
	}
	t.say("%-34s before %8v  since %8v (%.1f s after it)  added %8v  %s; err=0, %.0f writes a second%s", f.what,
		slow.before.Round(100*time.Microsecond), slow.since.Round(100*time.Microsecond), slow.when.Seconds(),
		added.Round(100*time.Microsecond), verdict, report.IOPS, back)
	return good, t.cluster.calm(ctx)
}

// under tells whether fio was still at work.
func under(began time.Time, seconds int) string {
	if time.Since(began) < time.Duration(seconds)*time.Second {
		return "under load"
	}
	return "after the load"
}

// slow has the longest writes of a run.
type slow struct {
	before, since time.Duration // the fault
	when          time.Duration // after it the longest one ended
}

// slowest reads fio's log of latencies: a line for each write, with its end in ms since 1970 and how many ns it took. A write belongs to
// the time after the fault if it ended then.
func slowest(file string, fault time.Time) (s slow, err error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return s, fmt.Errorf("fio has left no log of latencies: %w", err)
	}
	lines := bufio.NewScanner(bytes.NewReader(text))
	for lines.Scan() {
		fields := bytes.Split(lines.Bytes(), []byte(", "))
		if len(fields) < 2 {
			continue
		}
		end, err1 := strconv.ParseInt(string(fields[0]), 10, 64)
		took, err2 := strconv.ParseInt(string(fields[1]), 10, 64)
		switch {
		case err1 != nil || err2 != nil:
			return s, fmt.Errorf("%w: fio's log has %q", ErrTrial, lines.Text())
		case end < fault.UnixMilli():
			s.before = max(s.before, time.Duration(took))
		case time.Duration(took) > s.since:
			s.since, s.when = time.Duration(took), time.UnixMilli(end).Sub(fault)
		}
	}
	if s.before == 0 || s.since == 0 {
		return s, fmt.Errorf("%w: fio's log has nothing before or since the fault", ErrTrial)
	}
	return s, nil
}
