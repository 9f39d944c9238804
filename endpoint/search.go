package endpoint

import (
	"context"
	"sync"
	"time"

	"railyard/endpoint/internal/dialgate"
)

// This file lets all who wait for one address share their search, so that its dials and its share of the gate do not grow with their
// number. Each waiter keeps its own connector, which decides when that waiter gives up. search_attempt.go makes the attempts.

// searchTable holds the search for each address that has waiters. It is safe for concurrent use.
type searchTable struct {
	mu        sync.Mutex
	byAddress map[string]*search
}

// search is what the waiters for one address share.
type search struct {
	m       *Manager
	address string
	since   time.Time
	members int // Owner: searchTable.mu

	admission sharedStep[bool]
	// connected ends the pause of one waiter, who passes it on.
	connected chan struct{}

	mu sync.Mutex
	// Owner of the rest: mu.
	leave   func()     // ends the turn at the gate that the first attempt has yet to use, or nil
	next    *attempt   // has waiters, and has not begun
	running []*attempt // oldest first
	latest  *attempt   // the last to have begun
	failure error      // of the last attempt that failed by itself
}

// join returns the search for an address. The caller must quit it.
func (t *searchTable) join(m *Manager, address string) *search {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.byAddress[address]
	if s == nil {
		if t.byAddress == nil {
			t.byAddress = make(map[string]*search)
		}
		s = &search{m: m, address: address, since: time.Now(), connected: make(chan struct{}, 1)}
		t.byAddress[address] = s
	}
	s.members++
	return s
}

func (t *searchTable) quit(s *search) {
	t.mu.Lock()
	s.members--
	last := s.members == 0
	if last {
		delete(t.byAddress, s.address)
	}
	t.mu.Unlock()
	if last {
		s.endFirstTurn()
	}
}

// awaitAdmission waits until the gate has admitted the search's first attempt, or the peer has connected by itself.
func (s *search) awaitAdmission(ctx context.Context) error {
	admitted, _ := s.admission.do(ctx, func() (admitted, final bool) {
		leave, err := s.m.enterGate(ctx, s.address, dialgate.Urgent, s.since)
		s.mu.Lock()
		defer s.mu.Unlock()
		s.leave = leave
		return err == nil, err == nil
	})
	if !admitted {
		return dialgate.Abandoned(ctx)
	}
	return nil
}

// takeFirstTurn returns the function that ends the turn from awaitAdmission, or nil if that has been taken.
func (s *search) takeFirstTurn() (leave func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	leave, s.leave = s.leave, nil
	return leave
}

func (s *search) endFirstTurn() {
	if leave := s.takeFirstTurn(); leave != nil {
		leave()
	}
}

// enterGate waits until the gate admits an attempt at an address without a session, or until that needs none.
func (m *Manager) enterGate(ctx context.Context, address string, class dialgate.Class, asked time.Time) (leave func(), err error) {
	return m.gate.Enter(ctx, dialgate.Request{Class: class, Peer: address, Heard: asked, Moot: func() bool {
		return address == m.address || m.peer(address) != nil
	}})
}

// sharedStep is work that one waiter does for all. The zero value is ready.
type sharedStep[T any] struct {
	prepare sync.Once
	turn    chan struct{} // holds a value while a waiter owns the rest
	done    bool
	result  T
}

// do returns the step's result, and calls work unless there is one. A result that is not final, because the context of its waiter has cut
// the work short, is that waiter's alone. ok is false if ctx ends while another waiter works.
func (s *sharedStep[T]) do(ctx context.Context, work func() (result T, final bool)) (result T, ok bool) {
	s.prepare.Do(func() { s.turn = make(chan struct{}, 1) })
	select {
	case s.turn <- struct{}{}:
	default:
		select {
		case s.turn <- struct{}{}:
		case <-ctx.Done():
			return result, false
		}
	}
	defer func() { <-s.turn }()
	if !s.done {
		s.result, s.done = work()
	}
	return s.result, true
}
