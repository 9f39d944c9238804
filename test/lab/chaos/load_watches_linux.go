package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// watchesResult holds the figures of the watches trial.
type watchesResult struct {
	watches         int
	told            int // watches that were notified
	twice           int
	otherwise       int           // notifications with a reason other than AddressTerminated
	since, together time.Duration // from the successor's start, and from the first notification, to the last
}

const watchLimit = 2 * time.Second

func (w *watchesResult) rows() []row {
	return []row{
		exactly("watches of a peer that were told of its death", w.told, w.watches),
		exactly("told more than once", w.twice, 0),
		exactly("told of something else than that it is gone", w.otherwise, 0),
		below("the last was told, after its successor is there", w.since, watchLimit, brief),
		figure("and after the first", brief(w.together)),
	}
}

type watchKey struct {
	watcher int
	watched string
}

// records counts the Terminated messages of each watch.
type records struct {
	mu          sync.Mutex
	of          map[watchKey]int
	otherwise   int
	first, last time.Time
}

func (r *records) add(p watchKey, why actor.TerminatedReason) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.of[p]++
	if why != actor.TerminatedReason_AddressTerminated {
		r.otherwise++
	}
	r.last = time.Now()
	if r.first.IsZero() {
		r.first = r.last
	}
}

func (r *records) count() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.of)
}

// watches has actors of this node watch those of another process, which is killed and followed by another.
func watches(ctx context.Context, c counts) (w *watchesResult, err error) {
	s, err := newCluster(1, "")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, s.stop()) }()
	peer := s.others[0]
	r := &records{of: make(map[watchKey]int)}
	if err := s.watchAll(ctx, c, peer, r); err != nil {
		return nil, err
	}
	peer.Kill()
	successor, err := spawnWorker(peer.Address, "")
	if err != nil {
		return nil, err
	}
	s.others[0] = successor
	since := time.Now()
	w = &watchesResult{watches: c.watchers * c.actors}
	for r.count() < w.watches && time.Since(since) < patience && ctx.Err() == nil {
		time.Sleep(time.Millisecond)
	}
	time.Sleep(100 * time.Millisecond) // time for a duplicate to show up
	r.mu.Lock()
	defer r.mu.Unlock()
	w.told, w.otherwise, w.since, w.together = len(r.of), r.otherwise, max(0, r.last.Sub(since)), r.last.Sub(r.first)
	for _, n := range r.of {
		if n > 1 {
			w.twice++
		}
	}
	return w, nil
}

// watchAll returns when all watches are known to the peer.
func (s *cluster) watchAll(ctx context.Context, c counts, peer *process, r *records) error {
	var ready sync.WaitGroup
	for i := range c.watchers {
		ready.Add(1)
		_, err := s.system.Root.SpawnNamed(actor.PropsFromFunc(func(ctx actor.Context) {
			switch m := ctx.Message().(type) {
			case *actor.Started:
				for k := range c.actors {
					ctx.Watch(peer.at(silent(k)))
				}
				ready.Done()
			case *actor.Terminated:
				r.add(watchKey{i, m.Who.GetId()}, m.Why)
			}
		}), fmt.Sprint("watcher", i))
		if err != nil {
			return fmt.Errorf("watcher %d: %w", i, err)
		}
	}
	ready.Wait()
	// A round trip after the last Watch lets them all reach the peer.
	_, err := s.ask(ctx, peer.at("echo"), wrapperspb.String("all have come"))
	return err
}
