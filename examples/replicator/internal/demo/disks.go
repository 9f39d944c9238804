package demo

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"railyard/examples/replicator/internal/node"
)

// This file has the trials that give each node a file system of its own, on a loop device. They need root.

const (
	failoverTime = 2 * time.Second // that a hung disk may add to its deadline
	largeTime    = time.Minute     // for a resync or a verification of an almost empty volume
	largeMemory  = 300e6           // bytes, of a node's peak resident set
	largeData    = 32 << 20        // bytes that are written to it
)

func system(name string, args ...string) error {
	if out, err := exec.Command(name, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s %s: %w: %s", name, strings.Join(args, " "), err, out)
	}
	return nil
}

// loopDisks makes and mounts file systems in sparse files.
type loopDisks struct {
	size    int64 // of the volume
	mounted []string
}

// mount puts a new XFS at dir. Unlike ext4, it allocates terabytes in a moment.
func (d *loopDisks) mount(dir string) error {
	file := dir + ".disk"
	err := errors.Join(os.MkdirAll(dir, 0o700), os.WriteFile(file, nil, 0o600), os.Truncate(file, d.size+d.size/16+512<<20))
	if err == nil {
		err = system("mkfs.xfs", "-q", "-K", "-l", "size=64m", file)
	}
	if err == nil {
		err = system("mount", "-o", "loop", file, dir)
	}
	if err != nil {
		_ = os.Remove(file)
		return fmt.Errorf("this trial needs root, loop devices and xfsprogs: %w", err)
	}
	d.mounted = append(d.mounted, dir)
	return nil
}

// remove unmounts all file systems, which frees their loop devices.
func (d *loopDisks) remove() (err error) {
	for _, dir := range d.mounted {
		err = errors.Join(err, system("umount", dir), os.Remove(dir+".disk"))
	}
	return err
}

// freeze hangs the disk of each node in turn: first of the primary, with the client at that node and at another one, then of a replica.
func (t *trial) freeze(ctx context.Context) error {
	c := t.cluster
	for i, victim := range c.machines {
		next := c.machines[(i+1)%nodes]
		for _, round := range []struct {
			role            string
			primary, client *machine
		}{{"primary+client", victim, victim}, {"primary", victim, next}, {"replica+client", next, victim}} {
			if err := t.command(ctx, victim, "handover", string(round.primary.address)); err != nil {
				return err
			}
			what := fmt.Sprintf("%s (%s)", victim.name, round.role)
			added, err := t.underLoad(ctx, what, round.client.socket(), func() error { return t.whileFrozen(ctx, victim) })
			if err != nil {
				return err
			}
			if limit := node.DefaultDiskTimeout + failoverTime; added > limit {
				return fmt.Errorf("%w: the frozen disk of %s added %v, more than %v", ErrTrial, what, added, limit)
			}
		}
	}
	return nil
}

// whileFrozen freezes a node's file system until a primary elsewhere has dropped the node and knows why.
func (t *trial) whileFrozen(ctx context.Context, m *machine) (err error) {
	if err := system("fsfreeze", "--freeze", m.dir); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, system("fsfreeze", "--unfreeze", m.dir)) }()
	_, err = t.cluster.until(ctx, "service without "+m.name, func(s node.Status) bool {
		own, err := node.Ask(ctx, m.dir)
		dropped := s.Primary != m.address && !s.Roster.Has(m.address) && slices.Contains(s.Degraded, m.address)
		return err == nil && own.SteppedAside && dropped
	})
	select { // a client that had to wait for the thaw would miss the limit
	case <-time.After(2 * failoverTime):
	case <-ctx.Done():
	}
	return err
}

// large checks that a resync, a verification and memory cost what the data do, whatever the size of the volume.
func (t *trial) large(ctx context.Context) error {
	c := t.cluster
	if c.size < 2*largeData {
		return fmt.Errorf("%w: large needs a --size of at least %d MiB", ErrTrial, 2*largeData>>20)
	}
	t.cfg.Size = 2 * largeData // the part that fio uses
	old, stays := c.machines[0], c.machines[1]
	end := newRegion(c.size-largeData, largeData)
	if err := t.verified(ctx, stays.socket(), end); err != nil {
		return err
	}
	next, err := c.addMachine()
	if err == nil {
		err = c.start(next, "--restored")
	}
	if err != nil {
		return err
	}
	for _, args := range [][]string{{"member", "replace", string(old.address), string(next.address)}, {"verify"}, {"scrub"}} {
		var took time.Duration
		added, err := t.underLoad(ctx, args[0], stays.socket(), func() error {
			defer func(began time.Time) { took = time.Since(began) }(time.Now())
			return t.command(ctx, stays, args...)
		})
		if err != nil {
			return err
		}
		if took > largeTime || added > failoverTime {
			return fmt.Errorf("%w: %s took %v, and added %v to a write", ErrTrial, args[0], took, added)
		}
	}
	for _, m := range c.machines {
		peak, err := m.peakMemory()
		if t.say("%s: peak memory %.0f MB", m.name, peak/1e6); err != nil || peak > largeMemory {
			return errors.Join(fmt.Errorf("%w: %s needs too much memory", ErrTrial, m.name), err)
		}
	}
	if err := t.command(ctx, stays, "handover", string(next.address)); err != nil {
		return err
	}
	return t.verified(ctx, next.socket(), end, "--verify_only")
}

// peakMemory returns the largest resident set that the process has had, in bytes.
func (m *machine) peakMemory() (float64, error) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", m.process.Process.Pid))
	if err != nil {
		return 0, err
	}
	var kib float64
	_, line, _ := strings.Cut(string(status), "VmHWM:")
	_, err = fmt.Sscan(line, &kib)
	return kib * 1024, err
}
