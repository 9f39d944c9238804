package railset

import (
	"fmt"
	"math"

	"railyard/rail"
	"railyard/rail/paths"
)

// This file adds and removes rails, and records what their actors report.

// Reasons to remove a rail, besides paths.ErrNICGone.
var (
	errReplaced    = fmt.Errorf("replaced by a better NIC pair: %w", rail.ErrStopped)
	errContactOver = fmt.Errorf("it served only for first contact: %w", rail.ErrStopped)
	errUnlisted    = fmt.Errorf("removed by the peer: %w", rail.ErrStopped)
)

// add starts a rail. Its lane may have belonged to an earlier rail, so the lane's history and role are replaced first.
func (s *Set) add(spec Rail) *Rail {
	r := &Rail{
		ID: spec.ID, Local: spec.Path.Local, Remote: spec.Remote, Path: spec.Path, Dial: spec.Dial, kind: spec.Dial.Kind,
		provisional: spec.provisional, history: history{since: s.now},
	}
	s.rails.add(r)
	if s.reports.topology != nil {
		r.setPolicy(s.policyOf(r.Path))
	}
	s.emit(ResetLane{r.ID})
	s.setUse(r, s.wantedUse(r))
	s.emit(StartRail{Rail: r.ID, Local: r.Local, Remote: r.Remote, Kind: r.kind})
	if s.view.opener {
		s.emit(Tell{r.ID, &rail.Connect{}})
	}
	return r
}

// remove ends a rail for good. The session moves its traffic to the other rails.
func (s *Set) remove(r *Rail, cause error) {
	s.rails.remove(r)
	s.inventory.railRemoved()
	s.view.assumeFenced(r.ID)
	s.emit(Fence{Rail: r.ID, Below: math.MaxUint64, Cause: cause})
	s.emit(StopRail{Rail: r.ID, Local: r.Local, Remote: r.Remote, Cause: cause})
}

// prune removes disconnected rails that will not return: at the acceptor those that the opener has removed, and at the opener one that
// served only for first contact.
func (s *Set) prune() {
	for _, r := range s.rails.list {
		switch {
		case s.view.lane(r.ID).connected:
		case !s.view.opener && r.unlisted:
			s.remove(r, errUnlisted)
		case s.view.opener && r.contactOnly() && r.history.failed:
			s.remove(r, errContactOver)
		}
	}
}

func (e Located) apply(s *Set) {
	if id, ok := s.rails.free(); ok && s.view.opener {
		path := paths.Path{Local: e.Dial.From, Remote: e.Address, PinLocal: e.Dial.NIC != ""}
		s.add(Rail{ID: id, Path: path, Remote: e.Address, Dial: e.Dial, provisional: true})
	}
}

func (Yielded) apply(s *Set) {
	for _, r := range s.rails.list {
		s.emit(AbandonRail{r.ID})
	}
	s.rails.removeAll()
}

func (e Accepted) apply(s *Set) {
	if !s.view.open || s.rails.stopping[e.Rail] {
		s.emit(Discard{e})
		return
	}
	r := s.rails.find(e.Rail)
	switch {
	case r == nil:
		r = s.add(Rail{ID: e.Rail, Path: e.Path, Remote: e.Path.Remote, provisional: true})
	case r.Path != e.Path:
		r.move(e.Path, s.policyOf(e.Path))
		s.emit(ResetLane{r.ID})
	}
	r.setListed(!s.inventory.removedSince(e.ListSerial, r.ID)) // the news of a removal can overtake the rail's handshake
	s.steer()                                                  // the lane needs its role before it gets the connection
	s.emit(Tell{r.ID, e.Message})
}

func (e RailStopped) apply(s *Set) {
	if s.rails.release(e.Rail) {
		s.reconcile()
	}
}

func (e LaneUp) apply(s *Set) {
	if r := s.rails.find(e.Rail); r != nil {
		r.history.changed(s.now, nil)
	}
}

func (e LaneFailed) apply(s *Set) {
	if r := s.rails.find(e.Rail); r != nil {
		r.history.changed(s.now, e.Cause)
	}
}

func (e RailJoined) apply(s *Set) {
	if r := s.rails.find(e.Rail); r != nil {
		r.history.joined()
	}
	s.resurvey() // the handshake has filled the ARP cache
}

func (e RailBroke) apply(s *Set) {
	failure, planned := e.Failure, s.Planned(e.Rail, e.Generation)
	if s.lastFailure == nil || !planned {
		s.lastFailure = &failure
	}
	if r := s.rails.find(e.Rail); r != nil {
		r.history.broke(&failure, e.Carried && !planned)
		if r.policy.RDMA {
			r.proof.broke(e.Broke)
		}
	}
	s.reconcile()
}

func (e RailGaveUp) apply(s *Set) {
	failure := e.Failure
	if r := s.rails.find(e.Rail); r != nil {
		r.history.giveUp(&failure)
	}
	if s.rails.count(func(r *Rail) bool { return !r.history.givenUp }) == 0 {
		s.emit(AllGivenUp{&failure})
	}
}
