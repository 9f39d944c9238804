package main

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"time"

	"railyard/actors/grain"
	"railyard/rma"
)

const (
	callEvery = 250 * time.Millisecond
	callLimit = 12 * time.Second
	// slowCall is too long for a call in a planned change, which may wait for stopTime at the end of its chain.
	slowCall = 3 * time.Second
)

// load calls grains from a node until that quits.
func (w *world) load(m *member, seed uint64) {
	random := rand.New(rand.NewPCG(seed, 0))
	w.work.Go(func() { keep(m) })
	w.work.Go(func() {
		for ; m.life.Err() == nil; time.Sleep(callEvery) {
			number := random.IntN(grains)
			if w.generatedClients && random.IntN(2) == 0 && w.isPlanned() {
				m.requests.Go(func() { w.request(m, number) })
			} else {
				w.startCall(m, number)
			}
		}
	})
}

func (w *world) startCall(m *member, number int) {
	w.work.Go(func() {
		ctx, cancel := context.WithTimeout(m.life, callLimit)
		defer cancel()
		_ = w.call(ctx, m, number, true) // call judges the result
	})
}

// call increments a counter. A patient caller must get its answer in a planned change, unless it cancels.
func (w *world) call(ctx context.Context, m *member, number int, patient bool) error {
	began := time.Now()
	reply, err := grain.Ask[[]byte](ctx, m.Node.Node, m.cluster, keyOf(number), kind, []byte("add"))
	if patient && !errors.Is(ctx.Err(), context.Canceled) {
		w.judge(m, number, began, err)
	}
	w.record(number, reply, err)
	return err
}

// request calls as a generated client does.
func (w *world) request(m *member, number int) {
	began := time.Now()
	reply, err := m.cluster.Request(keyOf(number), kind, []byte("add"))
	if answered, ok := reply.(error); ok {
		err = answered
	}
	w.judge(m, number, began, err)
	if err != nil {
		w.record(number, nil, rma.ErrOutcomeUnknown)
		return
	}
	w.record(number, reply.([]byte), nil)
}

// judge requires that a call within a planned change succeeds soon.
func (w *world) judge(m *member, number int, began time.Time, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch took := time.Since(began); {
	case w.plannedSince.IsZero() || began.Before(w.plannedSince):
	case err != nil:
		w.failLocked("planned change", "a call from node %d to grain %d has failed: %v", m.Index, number, err)
	case number > hub:
	case took > slowCall:
		w.failLocked("slow call", "a call from node %d to grain %d has taken %v", m.Index, number, took)
	default:
		w.totals.slowestCall = max(w.totals.slowestCall, took.Round(time.Millisecond))
	}
}

func (w *world) record(number int, reply []byte, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if err == nil {
		w.confirm(number, reply)
	} else if errors.Is(err, rma.ErrOutcomeUnknown) {
		w.unknown[number]++
		w.totals.unknown++
	}
}

// requireAnswers requires that each grain answers one of the nodes by the deadline, and that the kept one runs.
func (w *world) requireAnswers(deadline time.Time, nodes []int) {
	ctx, cancel := context.WithDeadline(context.Background(), deadline)
	defer cancel()
	var calls sync.WaitGroup
	for number := range grains {
		m := w.members[nodes[number%len(nodes)]]
		calls.Go(func() {
			for {
				err := w.call(ctx, m, number, false)
				if err == nil {
					return
				}
				if time.Until(deadline) < callEvery {
					w.fail("progress", "node %d gets no answer: %v", m.Index, err)
				}
				time.Sleep(callEvery)
			}
		})
	}
	calls.Wait()
	w.requireKeptGrain(deadline)
}
