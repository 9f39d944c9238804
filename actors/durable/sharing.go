package durable

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/cluster"

	"railyard/actors/grain"
)

// This file finds out whether the members share one store. Each process leaves a receipt there, and looks for those of the others. So a
// copy of a file counts as another store too.

const (
	// membersOwner is in place of a grain's name in those receipts.
	membersOwner = "/members"
	// signatureLife is how long one lasts. Its member renews it when half of that is over.
	signatureLife = 24 * time.Hour
	// joinPatience is how long a newcomer looks for the others' receipts, since they may have just started too.
	joinPatience = 3 * time.Second
	sharingRetry = 100 * time.Millisecond
)

var (
	errUnshared = errors.New("the members do not share one store: give all the same PostgreSQL database, or on one host the same file")
	errUnsigned = errors.New("the member is starting")
)

// sharing follows the cluster's members that run durable grains. It is safe for concurrent use.
type sharing struct {
	*host
	changed chan struct{}

	mu sync.Mutex
	// self is this process, and members has the others' addresses by their process. found has those whose receipts are in this store.
	self    string
	members map[string]string
	found   map[string]bool
	kinds   []string // of all members
	signed  time.Time
}

func newSharing(h *host) *sharing {
	return &sharing{host: h, changed: make(chan struct{}, 1), found: make(map[string]bool)}
}

// processOf returns the part of a member's ID that stays the same when it loses its quorum.
func processOf(id string) string {
	process, _, _ := strings.Cut(id, ".")
	return process
}

// observe subscribes to the actor system's events.
func (s *sharing) observe(event any) {
	topology, ok := event.(*cluster.ClusterTopology)
	if !ok {
		return
	}
	members, kinds := make(map[string]string), make(map[string]bool)
	for _, m := range topology.GetMembers() {
		if !slices.Contains(m.GetKinds(), wakerKind) {
			continue
		}
		if m.Address() != s.node.Address() {
			members[processOf(m.GetId())] = m.Address()
		}
		for _, kind := range m.GetKinds() {
			kinds[kind] = true
		}
	}
	marked := slices.DeleteFunc(slices.Sorted(maps.Keys(kinds)), func(kind string) bool { return !kinds[grain.NoTopics(kind).Kind] })
	s.mu.Lock()
	defer s.mu.Unlock()
	s.members, s.kinds = members, marked
	maps.DeleteFunc(s.found, func(process string, _ bool) bool { return members[process] == "" })
	select {
	case s.changed <- struct{}{}:
	default:
	}
}

// hosted returns the durable kinds that any member runs.
func (s *sharing) hosted() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.kinds
}

// check returns an error unless most members have this store. A member with another one must run no grain, and the rest go on.
func (s *sharing) check() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.signed.IsZero() || s.members == nil:
		return errUnsigned
	case 2*(1+len(s.found)) <= 1+len(s.members):
		return errUnshared
	}
	return nil
}

// start signs the store, and refuses it if the cluster has members and none of them has it.
func (s *sharing) start() error {
	for end := time.Now().Add(joinPatience); s.self == ""; time.Sleep(sharingRetry / 10) {
		for _, m := range s.node.Snapshot().Members {
			if m.Address == s.node.Address() {
				s.self = processOf(m.ID)
			}
		}
		if s.self == "" && time.Now().After(end) {
			return errors.New("durable: the node is no member of its cluster")
		}
	}
	for end := time.Now().Add(joinPatience); ; time.Sleep(sharingRetry) {
		found, missing, err := s.compare()
		switch {
		case err != nil && time.Now().After(end):
			return fmt.Errorf("durable: reaching the store: %w", err)
		case err == nil && (found > 0 || len(missing) == 0):
			go s.run()
			return nil
		case time.Now().After(end):
			return fmt.Errorf("%w: %w; %s has another", ErrConfig, errUnshared, missing[0])
		}
	}
}

func (s *sharing) run() {
	for pause := sharingRetry; ; {
		select {
		case <-s.life.Done():
			return
		case <-s.changed:
			pause = sharingRetry / 10
		case <-time.After(pause):
		}
		if _, missing, err := s.compare(); err != nil || len(missing) > 0 {
			pause = min(2*pause, lastPause)
		} else {
			pause = signatureLife / 8
		}
	}
}

// compare renews this member's receipt if that is due, and looks for those that are missing. It returns the addresses of those that still
// are.
func (s *sharing) compare() (found int, missing []string, err error) {
	now := time.Now()
	q := &query{grain: membersOwner}
	s.mu.Lock()
	due := s.signed.IsZero() || now.Sub(s.signed) > signatureLife/2
	for process := range s.members {
		if !s.found[process] {
			q.ids = append(q.ids, process)
		}
	}
	s.mu.Unlock()
	if due {
		r := receipt{id: s.self, expires: millis(now.Add(signatureLife))}
		sign := func(ctx context.Context, t tables) error { return t.keep(ctx, membersOwner, r) }
		if err := s.Store.do(s.life, "maintain", sign); err != nil {
			return 0, nil, err
		}
	}
	if q.ids != nil {
		err = s.reads.do(q, 0)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if due {
		s.signed = now
	}
	for process, address := range s.members {
		if _, signed := q.receipts[process]; signed && err == nil {
			s.found[process] = true
		} else if !s.found[process] {
			missing = append(missing, address)
		}
	}
	return len(s.found), missing, err
}
