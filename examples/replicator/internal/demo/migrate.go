package demo

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"time"

	"railyard/examples/replicator/internal/client"
)

const (
	// sourceCleanup is how long the source of a migration keeps its idle connection under --exclusive.
	sourceCleanup = 2 * time.Second

	deepQueue = 128 // writes in flight
	deepBlock = 64 << 10
)

// migrations moves a running virtual machine between two nodes and back, first without --exclusive and then with it.
func (t *trial) migrations(ctx context.Context) error {
	for _, exclusive := range []bool{false, true} {
		if err := t.cluster.restart(ctx, fmt.Sprint("--exclusive=", exclusive)); err != nil {
			return err
		}
		if err := t.travel(ctx, exclusive); err != nil {
			return err
		}
	}
	return nil
}

// travel boots the guest at a replica, migrates it to the primary and back, and verifies its disk.
func (t *trial) travel(ctx context.Context, exclusive bool) error {
	away, home, err := t.roles(ctx)
	if err != nil {
		return err
	}
	if err := request(ctx, home, client.Request{Command: client.Write, Data: guestDisk(0)}); err != nil {
		return err
	}
	source, err := t.startVM(ctx, home, false)
	if err != nil {
		return err
	}
	defer func() { source.close() }()
	if err := source.awaitRound(ctx); err != nil {
		return err
	}
	total := 0
	for n := range 2 * max(1, t.count) {
		target, err := t.startVM(ctx, []*machine{away, home}[n%2], true)
		if err != nil {
			return err
		}
		steps, err := source.migrate(ctx, target, exclusive)
		source.quit()
		from := source.node
		source = target
		if err != nil {
			return err
		}
		total += steps
		t.say("exclusive=%-5v %s to %s: no failed write, %d so far", exclusive, from.name, target.node.name, total)
	}
	if _, err := source.execute("stop", ""); err != nil { // completes the request in flight
		return err
	}
	steps, err := source.steps()
	if err != nil {
		return err
	}
	total += steps
	got := make([]byte, len(guestDisk(0)))
	if err := request(ctx, away, client.Request{Command: client.Read, Data: got}); err != nil {
		return err
	}
	if !bytes.Equal(got, guestDisk(total)) && !bytes.Equal(got, guestDisk(total+1)) { // the last write may not have been reported
		return fmt.Errorf("%w: the volume does not hold the guest's %d writes", ErrTrial, total)
	}
	t.say("exclusive=%-5v %d writes verified", exclusive, total)
	source.quit()
	for _, target := range []*machine{away, home} {
		if err := t.resumeDeep(ctx, home, target, exclusive); err != nil {
			return err
		}
		t.say("exclusive=%-5v %s to %s: %d writes in flight, none failed", exclusive, home.name, target.name, deepQueue)
	}
	return nil
}

// resumeDeep plays a migration whose target resumes with more writes than a node reads ahead. QEMU's client keeps at most 16 in flight.
func (t *trial) resumeDeep(ctx context.Context, from, to *machine, exclusive bool) error {
	source, err := client.Dial(ctx, "unix:"+from.socket(), volume)
	if err != nil {
		return err
	}
	defer source.Close()
	want := make([]byte, min(deepQueue*deepBlock, t.cfg.Size))
	if err := source.Do(ctx, client.Request{Command: client.Write, Data: want}); err != nil {
		return err
	}
	target, err := client.Dial(ctx, "unix:"+to.socket(), volume)
	if err != nil {
		return err
	}
	defer target.Close()
	_, _ = rand.Read(want) // it never fails
	results, block := make(chan error, deepQueue), len(want)/deepQueue
	for at := 0; at < len(want); at += block {
		go func() {
			results <- target.Do(ctx, client.Request{Command: client.Write, Offset: int64(at), Data: want[at:][:block]})
		}()
	}
	if exclusive {
		time.Sleep(sourceCleanup)
		if len(results) > 0 {
			return fmt.Errorf("%w: a write of the target has not waited for the source", ErrTrial)
		}
		source.Close()
	}
	for range deepQueue {
		if err := <-results; err != nil {
			return fmt.Errorf("%w: a write of the target at %s: %w", ErrTrial, to.name, err)
		}
	}
	got := make([]byte, len(want))
	if err := request(ctx, from, client.Request{Command: client.Read, Data: got}); err != nil {
		return err
	}
	if !bytes.Equal(got, want) {
		return fmt.Errorf("%w: the volume does not hold the target's %d writes", ErrTrial, deepQueue)
	}
	return nil
}

// migrate moves the guest to target, and waits until it has gone round its ring there. It returns the steps that it completed here.
func (v *vm) migrate(ctx context.Context, target *vm, exclusive bool) (int, error) {
	uri := "unix:" + target.file("incoming")
	if _, err := target.execute("migrate-incoming", uri); err != nil {
		return 0, err
	}
	if _, err := v.execute("migrate", uri); err != nil {
		return 0, err
	}
	err := poll(ctx, "the migration", func() (bool, error) {
		status, err := v.execute("query-migrate", "")
		if status == "failed" {
			err = fmt.Errorf("%w: the migration has failed, see %s.log", ErrTrial, qemuSystem)
		}
		return status == "completed", err
	})
	if err != nil {
		return 0, err
	}
	if exclusive {
		time.Sleep(sourceCleanup)
		switch steps, err := target.steps(); {
		case err != nil:
			return 0, err
		case steps > 1: // the target may report the source's last write
			return 0, fmt.Errorf("%w: the target has written %d times while the source was connected", ErrTrial, steps)
		}
		v.quit()
	}
	if err := target.awaitRound(ctx); err != nil {
		return 0, err
	}
	return v.steps()
}

// request executes one request at a node, on a connection of its own.
func request(ctx context.Context, at *machine, q client.Request) error {
	c, err := client.Dial(ctx, "unix:"+at.socket(), volume)
	if err != nil {
		return err
	}
	defer c.Close()
	return c.Do(ctx, q)
}
