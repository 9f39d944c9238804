package demo

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"railyard/examples/replicator/internal/node"
)

// This file has the trials of planned and unplanned maintenance. Unless noted, fio is connected directly, and does not reconnect.

// command runs an administrative command at a node.
func (t *trial) command(ctx context.Context, at *machine, args ...string) error {
	out, err := exec.CommandContext(ctx, t.cfg.Program, append(args, "--data", at.dir, "--timeout", "2m")...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("%w: replicator %s at %s: %w: %s", ErrTrial, strings.Join(args, " "), at.name, err, out)
	}
	return nil
}

// terminate stops a node as a service manager does.
func (m *machine) terminate() error {
	m.signal(syscall.SIGTERM)
	err, exited := soon(m.exited)
	if !exited {
		return fmt.Errorf("%s ignores SIGTERM", m.name)
	}
	m.process = nil
	return err
}

// upgrade restarts each node with the new program.
func (t *trial) upgrade(ctx context.Context) error { return t.roll(ctx, "upgrade", t.cfg.Program) }

// rollback upgrades, and then restarts each node with the old program, which must accept what the new one has stored.
func (t *trial) rollback(ctx context.Context) error {
	if err := t.upgrade(ctx); err != nil {
		return err
	}
	if err := t.roll(ctx, "roll back", t.cfg.Old); err != nil {
		return err
	}
	for _, m := range t.cluster.machines {
		if _, err := os.Stat(filepath.Join(m.dir, "council", "council.db.damaged")); err == nil {
			return fmt.Errorf("%w: %s has taken its Raft log for damaged", ErrTrial, m.name)
		}
	}
	return nil
}

// roll restarts each node with a program, under a client that reconnects to the second one.
func (t *trial) roll(ctx context.Context, what, program string) error {
	socket, client, err := t.reconnecting(ctx, t.cluster.machines[1])
	if err != nil {
		return err
	}
	defer os.Remove(socket) // the next client is ready when it exists
	defer client.stop()
	t.cluster.program = program
	for _, m := range t.cluster.machines {
		_, err := t.underLoad(ctx, what+" "+m.name, socket, func() error {
			if err := m.terminate(); err != nil {
				return err
			}
			return t.cluster.start(m)
		})
		if err != nil {
			return err
		}
	}
	return t.command(ctx, t.cluster.machines[0], "verify")
}

// replace replaces each member by a node at a new address.
func (t *trial) replace(ctx context.Context) error {
	c := t.cluster
	for range nodes {
		old, stays := c.machines[0], c.machines[1]
		next, err := c.addMachine()
		if err != nil {
			return err
		}
		_, err = t.underLoad(ctx, "replace "+old.name+" by "+next.name, stays.socket(), func() error {
			if err := c.start(next, "--restored"); err != nil {
				return err
			}
			if err := t.command(ctx, stays, "member", "replace", string(old.address), string(next.address)); err != nil {
				return err
			}
			return old.terminate()
		})
		if err != nil {
			return err
		}
		c.machines = slices.Delete(c.machines, 0, 1)
	}
	return nil
}

// grow doubles the volume, and then writes and verifies the new half.
func (t *trial) grow(ctx context.Context) error {
	_, replica, err := t.roles(ctx)
	if err != nil {
		return err
	}
	_, err = t.underLoad(ctx, "grow", replica.socket(), func() error { return t.command(ctx, replica, "grow", fmt.Sprint(2*t.cfg.Size)) })
	if err != nil {
		return err
	}
	return t.verified(ctx, replica.socket(), newRegion(t.cfg.Size, t.cfg.Size))
}

// handovers passes the role of primary around the nodes, under a client of the first.
func (t *trial) handovers(ctx context.Context) error {
	count, c := t.count, t.cluster
	if count == 0 {
		count = 10
	}
	var worst time.Duration
	for n := range count {
		primary, _, err := t.roles(ctx)
		if err != nil {
			return err
		}
		next := c.machines[(slices.Index(c.machines, primary)+1)%nodes]
		added, err := t.underLoad(ctx, "handover to "+next.name, c.machines[0].socket(), func() error {
			return t.command(ctx, c.machines[n/2%nodes], "handover", string(next.address))
		})
		if err != nil {
			return err
		}
		if _, err := c.until(ctx, next.name+" as primary", func(s node.Status) bool { return s.Primary == next.address }); err != nil {
			return err
		}
		worst = max(worst, added)
	}
	if t.cfg.MaxPause > 0 && worst > t.cfg.MaxPause {
		return fmt.Errorf("%w: a handover added %v, more than %v", ErrTrial, worst, t.cfg.MaxPause)
	}
	return nil
}

// failover kills the primary, and then terminates the next one, under a client of another node.
func (t *trial) failover(ctx context.Context) error {
	for n := range 2 * max(1, t.count) {
		primary, replica, err := t.roles(ctx)
		if err != nil {
			return err
		}
		what, stop := "SIGTERM", primary.terminate
		if n%2 == 0 {
			what, stop = "SIGKILL", func() error { primary.kill(); return nil }
		}
		_, err = t.underLoad(ctx, what+" to the primary", replica.socket(), func() error {
			if err := stop(); err != nil {
				return err
			}
			_, _, err := t.roles(ctx)
			return errors.Join(err, t.cluster.start(primary))
		})
		if err != nil {
			return err
		}
		// fio drops its connection without NBD's disconnect, so its node is barred once another takes writes. The next round may use it.
		if err := t.command(ctx, replica, "admit", string(primary.address)); err != nil {
			return err
		}
	}
	return nil
}
