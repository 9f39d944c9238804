package main

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"railyard/internal/support/ports"
	"railyard/test/internal/nodeproc"
)

// trial restarts the server of one build amid the uploads of every build.
type trial struct {
	server  build
	writers []build

	attempts map[build][]attempt // by writer
	// right has an entry for each seed whose upload the server has read.
	right map[uint64]bool
	// crashes holds the output of each server process that did not exit normally.
	crashes []string

	rails   []string
	process *nodeproc.Process
	output  bytes.Buffer
}

func (t *trial) run(ctx context.Context, restarts int) error {
	t.attempts, t.right = make(map[build][]attempt), make(map[uint64]bool)
	free, err := ports.Free(2)
	if err != nil {
		return err
	}
	t.rails = []string{free[0].String(), free[1].String()}
	if err := t.start(ctx); err != nil {
		return err
	}
	defer func() { t.process.Kill() }()
	writers := make(map[build]*nodeproc.Process)
	for _, b := range t.writers {
		r := role{Rails: []string{"127.0.0.1:0", "127.0.0.1:0"}, Server: t.process.Address}
		writers[b], err = nodeproc.Start(ctx, r, nodeproc.Options{Program: b.program})
		if err != nil {
			return err
		}
		defer writers[b].Kill()
	}
	for i := range restarts {
		if err := t.restart(ctx, writers); err != nil {
			return fmt.Errorf("server %s, restart %d: %w", t.server.name, i+1, err)
		}
	}
	t.stop(ctx)
	return nil
}

func (t *trial) start(ctx context.Context) error {
	t.output.Reset()
	listener := used.Listen(func(u use) { t.right[u.Seed] = u.Right })
	options := nodeproc.Options{Program: t.server.program, Stderr: &t.output, Listeners: []nodeproc.Listener{listener}}
	// An exit at once loses what is left in the mailboxes. A later one gives the actors time to touch memory that was unmapped.
	linger := time.Duration(rand.IntN(2)) * 20 * time.Millisecond
	process, err := nodeproc.Start(ctx, role{Rails: t.rails, Linger: linger}, options)
	if err == nil {
		t.process = process
	}
	return err
}

func (t *trial) stop(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	if err := t.process.Stop(ctx); err != nil {
		t.crashes = append(t.crashes, fmt.Sprintf("%v\n%.4000s", err, &t.output))
	}
}

// restart replaces the server while the writers upload. They rest once they have reached the next process, to save CPU time.
func (t *trial) restart(ctx context.Context, writers map[build]*nodeproc.Process) error {
	if err := tell(ctx, writers, begin); err != nil {
		return err
	}
	time.Sleep(5*time.Millisecond + rand.N(40*time.Millisecond))
	t.stop(ctx)
	if err := tell(ctx, writers, pause); err != nil {
		return err
	}
	if err := t.start(ctx); err != nil {
		return err
	}
	for b, w := range writers {
		attempts, err := finish.Call(ctx, w, nodeproc.None{})
		if err != nil {
			return fmt.Errorf("writer %s: %w", b.name, err)
		}
		t.attempts[b] = append(t.attempts[b], attempts...)
	}
	return nil
}

func tell(ctx context.Context, writers map[build]*nodeproc.Process, command nodeproc.Command[nodeproc.None, nodeproc.None]) error {
	for b, w := range writers {
		if _, err := command.Call(ctx, w, nodeproc.None{}); err != nil {
			return fmt.Errorf("writer %s: %w", b.name, err)
		}
	}
	return nil
}
