package main

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"railyard/actors"
)

// The limits that the manual states.
const (
	logSize = 4 << 20
	// moveDelay is far more than a move delays a publisher, and less than a stuck subscriber does.
	moveDelay = 3 * time.Second
)

// judge returns the first broken rule.
func (r *run) judge() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	problems := slices.Clone(r.problems)
	for _, t := range r.topics {
		for _, s := range t.subscribers {
			if err := cmp.Or(t.checkOnce(s), t.checkMissing(s), t.checkSizes(s), r.checkReasons(t, s)); err != nil {
				problems = append(problems, fmt.Errorf("subscriber %s of %s: %w", s.name, t.name, err))
			}
		}
		problems = append(problems, t.checkOrder(), r.checkWaits(t))
	}
	return cmp.Or(append(problems, r.checkCounts(), r.checkMemory())...)
}

// checkOnce wants each publisher's publications in order, and none that has failed.
func (t *topic) checkOnce(s *subscriber) error {
	next := make([]int, len(t.publishers))
	for _, e := range s.events {
		switch {
		case e.isGap:
			continue
		case e.number < next[e.publisher]:
			return fmt.Errorf("%v has come twice, or after a later one", e.id)
		case !t.publishers[e.publisher][e.number].mayHaveRun():
			return fmt.Errorf("%v has come, but has failed with %w", e.id, t.publishers[e.publisher][e.number].err)
		}
		next[e.publisher] = e.number + 1
	}
	return nil
}

// needs reports whether a subscriber must get a publication, or a gap.
func (s *subscriber) needs(a attempt) bool {
	return a.err == nil && a.began.After(s.since) && (s.until.IsZero() || s.complete && a.ended.Before(s.until))
}

// checkMissing wants a gap wherever a publication is missing.
func (t *topic) checkMissing(s *subscriber) error {
	for p, attempts := range t.publishers {
		next, gap := 0, false
		for _, e := range append(slices.Clone(s.events), event{id: id{p, len(attempts)}}) {
			if gap = gap || e.isGap; e.isGap || e.publisher != p {
				continue
			}
			for ; next < e.number; next++ {
				inside := e.number < len(attempts) && attempts[next].err == nil && attempts[next].began.After(s.since)
				if !gap && (inside || s.needs(attempts[next])) {
					return fmt.Errorf("%v is missing without a gap", id{p, next})
				}
			}
			next, gap = e.number+1, false
		}
	}
	return nil
}

// place is where a subscriber has got a publication: after that many gaps of unknown size, and at that distance from its first event.
type place struct{ unknown, offset int64 }

func (s *subscriber) places() (ids []id, places map[id]place) {
	places = make(map[id]place)
	var at place
	for _, e := range s.events {
		switch {
		case !e.isGap:
			ids, places[e.id] = append(ids, e.id), at
			at.offset++
		case e.missed < 0:
			at.unknown++
		default:
			at.offset += e.missed
		}
	}
	return ids, places
}

// checkSizes wants each gap with a size to stand for exactly what the other subscribers have got there, and what the publishers have sent.
func (t *topic) checkSizes(s *subscriber) error {
	ids, own := s.places()
	for _, other := range t.subscribers {
		_, theirs := other.places()
		for i := 1; i < len(ids); i++ {
			a, hasA := theirs[ids[i-1]]
			b, hasB := theirs[ids[i]]
			from, to := own[ids[i-1]], own[ids[i]]
			if hasA && hasB && a.unknown == b.unknown && from.unknown == to.unknown && b.offset-a.offset != to.offset-from.offset {
				return fmt.Errorf("%v is %d after %v; %d for %s", ids[i], to.offset-from.offset, ids[i-1], b.offset-a.offset, other.name)
			}
		}
	}
	var least, most, got int64
	for _, a := range slices.Concat(t.publishers...) {
		if s.needs(a) {
			least++
		}
		if a.mayHaveRun() && (a.err != nil || !a.ended.Before(s.since.Add(-moveDelay))) {
			most++
		}
	}
	for _, e := range s.events {
		if e.missed < 0 {
			return nil
		}
		got += max(e.missed, 1)
	}
	if got < least || got > most {
		return fmt.Errorf("its publications and gaps stand for %d, of %d to %d", got, least, most)
	}
	return nil
}

// checkReasons wants no gap but those of a stuck subscriber, and those where a kill or a partition has been.
func (r *run) checkReasons(t *topic, s *subscriber) error {
	before := s.since // the publication before the gap
	for _, e := range s.events {
		if !e.isGap {
			before = t.publishers[e.publisher][e.number].began
			continue
		}
		faulty := slices.ContainsFunc(r.faults, func(p period) bool { return !e.at.Before(p.from) && before.Before(p.to) })
		if !faulty && (s.habit != stuck || e.missed < 1) {
			return fmt.Errorf("it has got a gap of %d at %s without a reason", e.missed, e.at.Format(time.TimeOnly))
		}
	}
	return nil
}

// checkOrder wants one order that agrees with all subscribers and publishers.
func (t *topic) checkOrder() error {
	later, earlier := make(map[id][]id), make(map[id]int)
	chain := func(ids []id) {
		for i, at := range ids {
			if earlier[at] += min(i, 1); i > 0 {
				later[ids[i-1]] = append(later[ids[i-1]], at)
			}
		}
	}
	for _, s := range t.subscribers {
		ids, _ := s.places()
		chain(ids)
	}
	for p, attempts := range t.publishers {
		var ids []id
		for number := range attempts {
			ids = append(ids, id{p, number})
		}
		chain(ids)
	}
	var free []id
	for at, count := range earlier {
		if count == 0 {
			free = append(free, at)
		}
	}
	for i := 0; i < len(free); i++ {
		for _, at := range later[free[i]] {
			if earlier[at]--; earlier[at] == 0 {
				free = append(free, at)
			}
		}
	}
	if len(free) < len(earlier) {
		return fmt.Errorf("the subscribers of %s have seen different orders", t.name)
	}
	return nil
}

// checkWaits wants publishers to wait for a slow subscriber of their own topic, and for no other.
func (r *run) checkWaits(t *topic) error {
	if len(r.faults) > 0 {
		return nil
	}
	if t.ahead > r.logSize()*3 {
		return fmt.Errorf("the publishers of %s were %d KiB ahead of a slow subscriber", t.name, t.ahead>>10)
	}
	if slices.ContainsFunc(t.subscribers, func(s *subscriber) bool { return s.habit == slow || s.habit == stuck }) {
		return nil
	}
	for _, a := range slices.Concat(t.publishers...) {
		if took := a.ended.Sub(a.began); took > moveDelay && a.err == nil {
			return fmt.Errorf("a publication to %s has taken %v, although its subscribers are quick", t.name, took)
		}
	}
	return nil
}

func (r *run) logSize() int {
	if r.small {
		return smallMemory / 8
	}
	return logSize
}

// checkCounts wants each node to have counted its subscribers' gaps as lost messages.
func (r *run) checkCounts() error {
	missed := make(map[*actors.Node]int64)
	for _, t := range r.topics {
		for _, s := range t.subscribers {
			for _, e := range s.events {
				if e.isGap {
					missed[e.node] += max(e.missed, 1)
				}
			}
		}
	}
	for n, count := range missed {
		for _, lost := range n.Snapshot().Actors.Lost {
			count -= int64(lost)
		}
		if count > 0 {
			return fmt.Errorf("%s has not counted %d missed publications", n.Address(), count)
		}
	}
	return nil
}

// checkMemory wants at most two logs for each topic, and their overshoot. Only a node that has vanished may leave entries behind.
func (r *run) checkMemory() error {
	if r.peak > uint64(len(r.topics)*3*r.logSize()) {
		return fmt.Errorf("a node has held %d KiB", r.peak>>10)
	}
	for _, n := range r.all {
		if len(r.faults) == 0 && n.Memory().Messages > 4<<10 {
			return errors.New(n.Address() + " still holds publications at the end")
		}
	}
	return nil
}
