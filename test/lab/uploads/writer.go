package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/rma"
	"railyard/test/internal/nodeproc"
)

const (
	// An upload has a power of two from largest>>(sizes-1) to largest bytes.
	largest, sizes = 1 << 20, 9
	// patience bounds an upload with all its attempts.
	patience = 45 * time.Second
)

// writer uploads in every way at once.
type writer struct {
	node    *actors.Node
	server  string
	paused  atomic.Bool
	workers sync.WaitGroup

	mu       sync.Mutex
	attempts []attempt
	err      error
}

func startWriter(s *nodeproc.Server, r role) (string, error) {
	node, err := actors.Start(actors.NewSystem(nodeproc.Quiet()), r.config())
	if err != nil {
		return "", err
	}
	w := &writer{node: node, server: r.Server}
	begin.Handle(s, func(none nodeproc.None) (nodeproc.None, error) {
		w.paused.Store(false)
		w.attempts = nil
		for _, k := range kinds() {
			w.workers.Go(func() { w.work(k) })
		}
		return none, nil
	})
	pause.Handle(s, func(none nodeproc.None) (nodeproc.None, error) {
		w.paused.Store(true)
		return none, nil
	})
	finish.Handle(s, func(nodeproc.None) ([]attempt, error) {
		w.workers.Wait()
		return w.attempts, w.err
	})
	return node.Address(), nil
}

func (w *writer) work(k kind) {
	var err error
	for last := false; !last && err == nil; {
		last = w.paused.Load()
		err = w.upload(k)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.err = errors.Join(w.err, err)
}

// upload begins again after any error.
func (w *writer) upload(k kind) error {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	for {
		switch err := w.try(ctx, k); {
		case err == nil:
			return nil
		case ctx.Err() != nil:
			return fmt.Errorf("no upload of the kind %v got through in %v: %w", k, patience, err)
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// try makes one attempt, and records it if it has got as far as its put.
func (w *writer) try(ctx context.Context, k kind) error {
	pid, request := actor.NewPID(w.server, k.String()), reserve{rand.Uint64(), largest >> rand.N(sizes)}
	to, err := actors.Ask[reserved](ctx, w.node, pid, request)
	if err != nil {
		return err
	}
	var options []rma.Option
	if k.Announced == byNotification {
		options = append(options, rma.Notify(pid, written{to.ID}))
	}
	err = w.node.Put(ctx, to.Ref, 0, request.content(), options...)
	switch {
	case err != nil:
	case k.Announced == byMessage:
		err = w.node.Send(ctx, pid, written{to.ID})
	case k.Announced == byCall:
		_, err = actors.Ask[written](ctx, w.node, pid, written{to.ID})
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.attempts = append(w.attempts, attempt{k, request.Seed, err == nil})
	return err
}
