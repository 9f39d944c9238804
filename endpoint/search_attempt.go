package endpoint

import (
	"cmp"
	"context"
	"slices"
	"time"

	"railyard/endpoint/flow/presence"
	"railyard/endpoint/internal/dialgate"
	"railyard/endpoint/internal/locate"
	"railyard/internal/base/cause"
	"railyard/internal/base/shutdown"
)

// This file makes the attempts of a search. An attempt runs while it has waiters. A node that answers one attempt answers all, but a
// failure counts only for those who came before its attempt began: the peer may have started in between.

// The least time between the starts of two attempts.
const (
	// failedGap follows an attempt that has failed.
	failedGap = 20 * time.Millisecond
	// runningGap follows one that is still running. A dial to a silent host takes a second or more to fail, and does not notice the host's
	// return, so a new waiter does not wait for its end.
	runningGap = 200 * time.Millisecond
)

// haste says which of those gaps a waiter accepts.
type haste uint8

const (
	// patient accepts both.
	patient haste = iota
	// prompt accepts only runningGap. It is for callers whose wait ends with a refusal, so that a gap would limit their rate.
	prompt
	// immediate accepts none, and no attempt that has begun. It is for the route's resolver, of which there is one.
	immediate
)

// demand says which attempt a waiter needs.
type demand struct {
	haste   haste
	after   uint64 // the serial of the last attempt that is too old for it
	recheck bool   // see Route.recheck
	first   bool   // it has had no attempt yet
}

// attempt is one look for the node. It is also the context of that, and ends with the error of its last waiter.
//
// Owner: search.mu.
type attempt struct {
	context.Context
	route   *Route
	wanted  demand        // the most that a waiter has asked for
	hurried chan struct{} // notified when the time to begin may have changed
	requeue func()        // ends its wait for the gate, because its class may have changed; nil before the first
	waiters int
	serial  uint64 // counts from 1 within the search; 0 until it begins
	began   time.Duration

	stopped chan struct{} // closed once stopErr is set
	stopErr error

	done    chan struct{} // closed once the rest is set
	ended   bool
	endedAt time.Duration
	finding *finding // nil if it has made no dial
	err     error    // why it has made none, unless the peer has connected
}

func (a *attempt) Done() <-chan struct{} { return a.stopped }

func (a *attempt) Err() error {
	select {
	case <-a.stopped:
		return a.stopErr
	default:
		return nil
	}
}

// finding is the result of an attempt's dials.
type finding struct {
	sighting
	outcome    presence.Outcome
	err        error
	serial     uint64 // see attempt
	number     uint64 // see Route.beginAttempt
	inShutdown bool   // the node's shutdown had begun before the attempt

	// What follows an answer.
	opened    sharedStep[opening]
	announced sharedStep[bool]
}

// opening is the result of Manager.ensurePeer.
type opening struct {
	e   *Endpoint
	err error
}

// welcomes reports whether a node has answered that admits every waiter.
func (f *finding) welcomes() bool {
	return f != nil && f.outcome == presence.Answered && !f.contact.Starting
}

// begun returns the serial of the latest attempt.
func (s *search) begun() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.latest == nil {
		return 0
	}
	return s.latest.serial
}

// await returns the finding of an attempt that meets the demand. late is set if that had ended already. There is no finding if the peer
// has connected meanwhile, nor after an error, which means that ctx has ended.
func (s *search) await(ctx context.Context, r *Route, want demand) (f *finding, late bool, err error) {
	a, isNew, late := s.enlist(r, want)
	if isNew {
		s.m.track(func() { s.run(a) })
	}
	select {
	case <-a.done:
	case <-ctx.Done():
		if last := s.withdraw(a, ctx.Err()); !last {
			return nil, false, s.unfinished(ctx)
		}
		<-a.done // its error says how far it has got
	}
	return a.finding, late, a.err
}

// enlist adds a waiter to the attempt that it needs. If that is new, the caller must run it.
func (s *search) enlist(r *Route, want demand) (a *attempt, isNew, ended bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if a = s.latest; a != nil && want.haste != immediate && a.serial > want.after && a.stopErr == nil && !a.finding.welcomes() {
		a.waiters++
		return a, false, a.ended
	}
	if isNew = s.next == nil; isNew {
		s.next = &attempt{Context: context.Background(), route: r,
			hurried: make(chan struct{}, 1), stopped: make(chan struct{}), done: make(chan struct{})}
	}
	a = s.next
	a.waiters++
	if a.requeue != nil && (want.recheck && !a.wanted.recheck || want.first && !a.wanted.first) {
		a.requeue()
	}
	a.wanted.recheck, a.wanted.first = a.wanted.recheck || want.recheck, a.wanted.first || want.first
	if want.haste > a.wanted.haste {
		a.wanted.haste = want.haste
		notify(a.hurried)
	}
	return a, isNew, false
}

// withdraw removes a waiter, and reports whether the attempt has ended or is about to.
func (s *search) withdraw(a *attempt, why error) (last bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if a.waiters--; a.waiters == 0 && !a.ended {
		s.stop(a, why)
	}
	return a.waiters == 0 || a.ended
}

// unfinished returns the error for a waiter whose context has ended before its attempt.
func (s *search) unfinished(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return cause.Mark(cmp.Or(s.failure, errNoAnswer), ctx.Err())
}

// stop interrupts an attempt. Called with the lock held.
func (s *search) stop(a *attempt, why error) {
	if a.stopErr == nil {
		a.stopErr = why
		close(a.stopped)
	}
	if s.next == a {
		s.next = nil
	}
}

// run makes an attempt.
func (s *search) run(a *attempt) {
	m := s.m
	defer context.AfterFunc(m.ctx, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.stop(a, m.ctx.Err())
	})()
	leave, err := s.awaitTurn(a)
	if err != nil {
		s.finish(a, nil, err)
		return
	}
	if a.route.live() != nil || m.peer(s.address) != nil {
		leave()
		s.finish(a, nil, nil)
		return
	}
	f := &finding{serial: s.begin(a), inShutdown: m.phase.Reached(shutdown.Flushing)}
	f.number, _ = a.route.beginAttempt()
	f.asked = m.now()
	f.err = safely(func() (err error) {
		f.contact, err = m.identify(a, s.address)
		return err
	})
	leave()
	f.outcome = m.outcomeOf(f.contact, f.err)
	if f.outcome == presence.Refused || f.outcome == presence.Declined {
		a.route.notGreeted(f.number)
	}
	s.finish(a, f, nil)
}

// awaitTurn waits for the gap after the previous attempt, and then for the gate.
func (s *search) awaitTurn(a *attempt) (leave func(), err error) {
	if leave := s.takeFirstTurn(); leave != nil {
		return leave, nil
	}
	for {
		queued, requeue := context.WithCancel(a)
		at, class := s.plan(a, requeue)
		if at <= s.m.now() {
			leave, err = s.m.enterGate(queued, s.address, class, time.Now())
			if requeue(); err == nil || a.Err() != nil {
				return leave, err
			}
			continue
		}
		requeue()
		select {
		case <-s.m.at(at):
		case <-a.hurried:
		case <-a.Done():
			return nil, s.unfinished(a)
		}
	}
}

// plan returns when an attempt may begin, and its class. One that follows a failure is not urgent, however new its waiters are: calls to a
// dead host would otherwise keep the front of the gate for as long as they come. But a new waiter does not queue behind all old searches.
func (s *search) plan(a *attempt, requeue func()) (at time.Duration, class dialgate.Class) {
	s.mu.Lock()
	defer s.mu.Unlock()
	a.requeue = requeue
	previous := s.latest
	switch {
	case previous == nil, previous.finding.welcomes(), a.wanted.recheck:
		return 0, dialgate.Urgent
	case previous.stopErr != nil:
		at, class = previous.began+failedGap, dialgate.Retry
	case !previous.ended:
		at, class = previous.began+runningGap, dialgate.Retry
	case a.wanted.haste == patient:
		at = previous.began + failedGap
		fallthrough
	default:
		class = dialgate.AfterFailure(previous.endedAt - previous.began)
	}
	if a.wanted.haste == immediate {
		at = 0
	}
	if a.wanted.first && class == dialgate.Retry {
		class = dialgate.Awaited
	}
	return at, class
}

// begin makes an attempt the latest, and returns its serial.
func (s *search) begin(a *attempt) uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	a.serial, a.began = 1, s.m.now()
	if s.latest != nil {
		a.serial = s.latest.serial + 1
	}
	if s.next == a {
		s.next = nil
	}
	s.latest, s.running = a, append(s.running, a)
	return a.serial
}

// finish passes the result of an attempt to its waiters. If a node has answered, it ends the other attempts with the same finding.
func (s *search) finish(a *attempt, f *finding, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.running = slices.DeleteFunc(s.running, func(other *attempt) bool { return other == a })
	if a.ended { // another has ended it
		return
	}
	if f != nil && f.err != nil && a.stopErr == nil {
		s.failure = locate.Summary(f.err)
	}
	s.end(a, f, err)
	if f.welcomes() {
		for _, other := range append(slices.Clone(s.running), s.next) {
			if other != nil && !other.ended {
				s.stop(other, context.Canceled)
				s.end(other, f, nil)
			}
		}
	}
	if s.next != nil {
		notify(s.next.hurried)
	}
}

// end is called with the lock held.
func (s *search) end(a *attempt, f *finding, err error) {
	a.ended, a.endedAt, a.finding, a.err = true, s.m.now(), f, err
	close(a.done)
	if s.next == a {
		s.next = nil
	}
}
