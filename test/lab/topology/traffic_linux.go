package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
)

// This file checks that traffic flows whenever plain TCP does.

// promise is how soon traffic must flow once the oracle connects.
var promise = 3 * time.Second

const (
	// A pair counts as partitioned if the oracle does not connect within noPath.
	noPath = 1500 * time.Millisecond
	// roundGap is the pause between the rounds of a load, and oracleAfter how long one may take before the oracle is asked.
	roundGap, oracleAfter = 200 * time.Millisecond, 250 * time.Millisecond
)

// load is the verified traffic in one direction. A round that cannot finish stays in flight, across any number of faults.
type load struct {
	// done is closed when the round that began at began has ended, with err. It is nil before the first round.
	done  chan struct{}
	began time.Time
	err   error
}

// await reports whether a round that began after since has succeeded by the deadline. It starts rounds as needed.
func (l *load) await(node *process, peer string, since, deadline time.Time) bool {
	timer := time.NewTimer(time.Until(deadline))
	defer timer.Stop()
	for {
		if l.done != nil {
			select {
			case <-l.done:
			case <-timer.C:
				return false
			}
			if l.err == nil && !l.began.Before(since) {
				return true
			}
			if l.err != nil && !l.began.Before(since) { // the node has reported a fault, or has exited
				<-timer.C
				return false
			}
		}
		done := make(chan struct{})
		l.done, l.began = done, time.Now()
		go func() {
			defer close(done)
			_, l.err = roundCommand.Call(context.Background(), node.Process, peer)
		}()
	}
}

// flows reports whether each load of a pair completes a round that began after since, within the limit.
func (r *run) flows(p *pair, since time.Time, limit time.Duration) bool {
	var group sync.WaitGroup
	ok := [2]bool{true, true}
	for end, sends := range p.sends {
		if node, peer := r.node(p, end); sends {
			group.Go(func() { ok[end] = p.loads[end].await(node, peer, since, time.Now().Add(limit)) })
		}
	}
	group.Wait()
	return ok[0] && ok[1]
}

// watch checks the promise for some pairs, for at least the given time. It returns those that have no path.
func (r *run) watch(pairs []*pair, hold time.Duration) (cut []*pair, err error) {
	var group sync.WaitGroup
	var mu sync.Mutex
	end := time.Now().Add(hold)
	for _, p := range pairs {
		group.Go(func() {
			for {
				stall, flows, problem := r.awaitTraffic(p)
				mu.Lock()
				if stall > promise {
					r.tally.explained++
				}
				if r.tally.worst, err = max(r.tally.worst, stall), errors.Join(err, problem); !flows {
					cut = append(cut, p)
				}
				mu.Unlock()
				if !flows || time.Now().After(end) {
					return
				}
				time.Sleep(roundGap)
			}
		})
	}
	group.Wait()
	return cut, err
}

// awaitTraffic waits until a pair's traffic flows, and consults the oracle while it does not. stall is how long the oracle was ahead.
func (r *run) awaitTraffic(p *pair) (stall time.Duration, flows bool, err error) {
	began := time.Now()
	for !r.flows(p, began, oracleAfter) {
		if time.Since(began) > noPath {
			r.trace.printf("%v has no path", p)
			return 0, false, nil
		}
		asked, starved := time.Now(), r.starvationOf(p)
		connected, err := r.oracle(p.ends[0], p.ends[1])
		switch {
		case err != nil:
			return 0, false, err
		case len(connected) == 0:
			continue
		}
		r.trace.printf("plain TCP connects %v", connected)
		if r.flowsInTime(p, began, asked.Add(promise), starved) {
			return time.Since(asked), true, nil
		}
		now, err := r.oracle(p.ends[0], p.ends[1])
		late := fmt.Errorf("%v: no traffic %v after plain TCP connected %v (now: %v)", p, promise, connected, now)
		return 0, false, errors.Join(err, late)
	}
	return 0, true, nil
}
