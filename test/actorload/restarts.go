package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"railyard/test/internal/nodeproc"
)

// restartsResult holds the figures of the restarts trial.
type restartsResult struct {
	restarts, noticed, more, answered int
	took                              time.Duration
	// The minima of the first and the second half of the trial.
	heap, resident [2]uint64
	goroutines     [2]uint64
}

const (
	// flatHeap and flatResident are the growth that is allowed in the second half, for the variation between garbage collections
	// and for free memory that the runtime retains.
	flatHeap     = 1 << 20
	flatResident = 16 << 20
)

func (r *restartsResult) rows() []row {
	return []row{
		exactly("restarts of a peer that its watcher was told of", r.noticed, r.restarts),
		exactly("told more than once", r.more, 0),
		exactly("successors that answered at the same PID", r.answered, r.restarts),
		figure("time", brief(r.took)),
		below("heap, second half", r.heap[1], r.heap[0]+flatHeap, mib),
		below("resident, second half", r.resident[1], r.resident[0]+flatResident, mib),
		below("goroutines, second half", r.goroutines[1], r.goroutines[0]+5, func(n uint64) string { return fmt.Sprint(n) }),
	}
}

// watch asks the watcher to watch the peer again.
type watch struct{ done chan struct{} }

// restarts repeatedly kills a child and starts another at the same address.
func restarts(ctx context.Context, c counts) (r *restartsResult, err error) {
	s, err := newCluster(1, "")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, s.stop()) }()
	peer := s.others[0]
	told := make(chan struct{}, 16)
	watcher := s.system.Root.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
		switch m := ctx.Message().(type) {
		case watch:
			ctx.Watch(peer.at(silent(0)))
			close(m.done)
		case *actor.Terminated:
			told <- struct{}{}
		}
	}))
	s.warmUp()
	r = &restartsResult{restarts: c.restarts}
	var all samples
	began := time.Now()
	for range c.restarts {
		w := watch{make(chan struct{})}
		s.system.Root.Send(watcher, w)
		<-w.done
		if err := s.answers(ctx, peer.at("echo")); err != nil { // gives the Watch time to arrive
			return nil, err
		}
		s.others[0].Kill()
		p, err := spawn(peer.Address, "")
		if err != nil {
			return nil, err
		}
		s.others[0] = p
		select {
		case <-told:
			r.noticed++
		case <-time.After(patience):
			return r, nil // the table says so
		case <-ctx.Done():
			return nil, ctx.Err()
		}
		if err := s.answers(ctx, peer.at("echo")); err != nil {
			return nil, err
		}
		r.answered++
		r.more += len(told)
		if err := all.take(); err != nil {
			return nil, err
		}
	}
	r.took = time.Since(began)
	r.heap, r.resident, r.goroutines = halves(all.heap), halves(all.resident), halves(all.goroutines)
	return r, nil
}

// warmUp fills protoactor's registry once. Each of its 32,768 maps allocates when the first name falls into it, which would
// otherwise look like a slow leak.
func (s *cluster) warmUp() {
	registry := s.system.ProcessRegistry
	for i := range 400_000 {
		if pid, fresh := registry.Add(s.system.DeadLetter, fmt.Sprint("warm", i)); fresh {
			registry.Remove(pid)
		}
	}
}

// answers retries until an echo actor replies. A request that is sent before the restart is noticed fails with the old session.
func (s *cluster) answers(ctx context.Context, echo *actor.PID) error {
	for {
		_, err := s.ask(ctx, echo, wrapperspb.String("there?"))
		if err == nil {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%w; the last try: %w", ctx.Err(), err)
		case <-time.After(time.Millisecond):
		}
	}
}

// samples of this process.
type samples struct{ heap, resident, goroutines []uint64 }

func (s *samples) take() error {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	now, _, err := nodeproc.Resident(os.Getpid())
	s.heap = append(s.heap, m.HeapAlloc)
	s.resident = append(s.resident, now)
	s.goroutines = append(s.goroutines, uint64(runtime.NumGoroutine()))
	return err
}

// halves returns the minimum of each half.
func halves(list []uint64) [2]uint64 {
	half := len(list) / 2
	return [2]uint64{slices.Min(list[:half]), slices.Min(list[half:])}
}
