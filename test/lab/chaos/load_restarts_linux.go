package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// restartsResult holds the figures of the restarts trial.
type restartsResult struct {
	restarts, noticed, more, answered int
	took                              time.Duration
	// The minima of the first and the second half of the trial.
	first, second usage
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
		below("heap, second half", r.second.Heap, r.first.Heap+flatHeap, mib),
		below("resident, second half", r.second.Resident, r.first.Resident+flatResident, mib),
		below("goroutines, second half", r.second.Goroutines, r.first.Goroutines+5, func(n uint64) string { return fmt.Sprint(n) }),
	}
}

// rewatch asks the watcher to watch the peer again.
type rewatch struct{ done chan struct{} }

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
		case rewatch:
			ctx.Watch(peer.at(silent(0)))
			close(m.done)
		case *actor.Terminated:
			told <- struct{}{}
		}
	}))
	s.warmUp()
	r = &restartsResult{restarts: c.restarts}
	var all []usage
	began := time.Now()
	for range c.restarts {
		w := rewatch{make(chan struct{})}
		s.system.Root.Send(watcher, w)
		<-w.done
		if err := s.answers(ctx, peer.at("echo")); err != nil { // gives the Watch time to arrive
			return nil, err
		}
		s.others[0].Kill()
		p, err := spawnWorker(peer.Address, "")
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
		u, err := measureUsage()
		if err != nil {
			return nil, err
		}
		all = append(all, u)
	}
	r.took = time.Since(began)
	r.first, r.second = least(all[:len(all)/2]), least(all[len(all)/2:])
	return r, nil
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
