package demo

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

// Trial is one thing that is tried with programs of others, which must be installed: fio, qemu-storage-daemon, qemu-img, nbdkit,
// qemu-system-x86_64.
type Trial string

// The trials.
const (
	Pauses Trial = "pauses" // how long fio's longest write takes when a replica is stopped, is killed, and when a network is cut
	Kills  Trial = "kills"  // whether fio finds what it wrote while nodes are killed, through a client that reconnects
	Late   Trial = "late"   // whether a write of a connection that was given up lands on a newer one
	Beside Trial = "beside" // how fast writes are beside a quorum of qemu-storage-daemon's

	Upgrade   Trial = "upgrade"   // a rolling upgrade from Config.Old
	Rollback  Trial = "rollback"  // the same, and back to Config.Old
	Migrate   Trial = "migrate"   // a virtual machine migrates between two nodes while it writes
	Replace   Trial = "replace"   // each member is replaced by a new node
	Grow      Trial = "grow"      // the volume is doubled
	Handovers Trial = "handovers" // the pause that a handover causes
	Failover  Trial = "failover"  // the primary ends under a client that does not reconnect

	Freeze Trial = "freeze" // each node's file system hangs in turn
	Large  Trial = "large"  // time and memory of an almost empty volume

	Speed  Trial = "speed"  // each kind of load, beside a quorum of qemu-nbd's that syncs each write
	Stalls Trial = "stalls" // the longest write at each kind of failure
)

// Trials are all of them.
var Trials = []Trial{
	Pauses, Kills, Late, Beside, Upgrade, Replace, Grow, Handovers, Failover, Freeze, Large, Rollback, Migrate, Speed, Stalls,
}

// ErrTrial is wrapped where a trial has another outcome than it must.
var ErrTrial = errors.New("trial failed")

// trial is one that runs.
type trial struct {
	story
	count int
}

// Try runs a trial, count times what it does; 0: as often as is told in README.md. Config's Size and Dir may be left out.
func Try(ctx context.Context, what Trial, count int, cfg Config) (err error) {
	cfg, clean, err := cfg.complete()
	if err != nil {
		return err
	}
	defer func() { err = clean(err) }()
	t := &trial{cfg: cfg, count: count}
	do := map[Trial]func(context.Context) error{
		Pauses: t.pauses, Kills: t.kills, Late: t.late, Beside: t.beside, Upgrade: t.preserving(t.upgrade),
		Replace: t.preserving(t.replace), Grow: t.preserving(t.grow), Handovers: t.preserving(t.handovers),
		Failover: t.preserving(t.failover), Freeze: t.preserving(t.freeze), Large: t.large,
		Rollback: t.preserving(t.rollback), Migrate: t.migrations, Speed: t.speed, Stalls: t.stalls,
	}[what]
	if do == nil {
		return fmt.Errorf("%w: unknown trial %q; available: %v", ErrTrial, what, Trials)
	}
	t.cluster = &cluster{program: cfg.Program, dir: cfg.Dir, size: cfg.Size, single: what == Beside, plain: what == Speed || what == Stalls}
	if what == Upgrade || what == Rollback {
		if t.cluster.program = cfg.Old; cfg.Old == "" {
			return fmt.Errorf("%w: %s needs the program of the earlier release (--old)", ErrTrial, what)
		}
	}
	if what == Pauses || what == Kills || what == Late || what == Stalls {
		t.cluster.networks = []*network{newNetwork(), newNetwork()}
	}
	if what == Freeze || what == Large {
		t.cluster.disks = &loopDisks{size: cfg.Size}
		defer func() { err = errors.Join(err, t.cluster.disks.remove()) }()
	}
	defer t.cluster.remove()
	if _, err := raise(ctx, t.cluster); err != nil {
		return err
	}
	if err := do(ctx); err != nil || what == Large { // qemu-img would read the holes too
		return err
	}
	return t.same(ctx)
}

// same ends the nodes, and has qemu-img compare their images.
func (t *trial) same(ctx context.Context) error {
	if err := t.cluster.even(ctx); err != nil {
		return err
	}
	if err := t.cluster.stop(); err != nil {
		return err
	}
	first := filepath.Join(t.cluster.machines[0].dir, "image")
	for _, m := range t.cluster.machines[1:] {
		compare := []string{"compare", "-f", "raw", "-F", "raw", first, filepath.Join(m.dir, "image")}
		out, err := exec.CommandContext(ctx, "qemu-img", compare...).CombinedOutput()
		if err != nil {
			return fmt.Errorf("%w: the images of %s and %s: %w: %s", ErrTrial, t.cluster.machines[0].name, m.name, err, out)
		}
		t.say("qemu-img compare: %s and %s: %s", t.cluster.machines[0].name, m.name, strings.TrimSpace(string(out)))
	}
	return nil
}

// uri is an export at a socket, as libnbd writes it.
func uri(export, socket string) string {
	return fmt.Sprintf("nbd+unix:///%s?socket=%s", export, socket)
}

// helper is a program that runs beside. Owner: whoever called spawn, who ends it with stop.
type helper struct {
	cmd *exec.Cmd
	log *os.File
}

// spawn starts one, which ends with this process at the latest. It is ready when there is a file.
func (t *trial) spawn(ctx context.Context, ready, name string, args ...string) (*helper, error) {
	log, err := os.OpenFile(filepath.Join(t.cfg.Dir, name+".log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, fmt.Errorf("%s has no log: %w", name, err)
	}
	cmd := exec.Command(name, args...)
	cmd.Stdout, cmd.Stderr = log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setpgid: true}
	if err := cmd.Start(); err != nil {
		_ = log.Close()
		return nil, fmt.Errorf("cannot start %s (is it installed?): %w", name, err)
	}
	h := &helper{cmd, log}
	for range readyLooks {
		if _, err := os.Stat(ready); err == nil {
			return h, nil
		}
		if ctx.Err() != nil {
			break
		}
		time.Sleep(lookEvery)
	}
	h.stop()
	return nil, fmt.Errorf("%s, started as a helper, is not ready after %v: see %s.log", name, readyLooks*lookEvery, name)
}

func (h *helper) stop() {
	_ = h.cmd.Process.Kill()
	_ = h.cmd.Wait()
	_ = h.log.Close()
}
