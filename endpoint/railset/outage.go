package railset

import (
	"errors"
	"time"

	"railyard/endpoint/session"
	"railyard/rail/paths"
	"railyard/supervision"
)

// outage limits the time for which no rail is heard, and tracks the search for the peer meanwhile.
type outage struct {
	// notBefore is the earliest time from which an outage counts: the set's start, or the end of a pause of this process.
	notBefore time.Duration
	due       alarm
	searching bool
	answers   bool // Searched.Answers of the latest search
}

// check reports whether the silence has lasted for limit, and otherwise sets the alarm. A check that comes long after the alarm shows that
// this process was paused and could hear nothing, so the peer gets some more time (docs/internals/protocol.md, rule 6).
func (o *outage) check(now time.Duration, view *View, limit time.Duration) (expired bool) {
	late := o.due != 0 && now-time.Duration(o.due) > session.LateLook
	o.due = 0
	if !view.unheard() {
		return false
	}
	if late {
		o.notBefore = session.Resumed(now, limit)
	}
	o.due = alarm(max(o.notBefore, view.silentSince) + limit)
	return o.due.expire(now)
}

func (o *outage) beginSearch() { o.searching = true }

func (o *outage) endSearch(answers bool) { o.searching, o.answers = false, answers }

func (s *Set) checkOutage() {
	if s.outage.check(s.now, &s.view, s.cfg.OutageLimit) {
		s.emit(OutageExpired{s.lastFailure})
	}
}

// search looks for a silent peer in the two situations that the path manager does not cover. The acceptor dials no rails, but only it
// knows its new addresses, and a restarted opener may never call again. An opener whose first handshake fails has no topology.
func (s *Set) search() {
	if !s.view.unheard() {
		return
	}
	s.emit(WatchForExit{})
	switch rails := s.rails.list; {
	case s.outage.searching:
	case !s.view.opener:
		s.outage.beginSearch()
		s.emit(FindOpener{})
	case !s.view.handshaken() && s.lastFailure != nil && len(rails) == 1 && paths.Routed(rails[0].Local):
		s.outage.beginSearch()
		s.emit(Relocate{Remote: rails[0].Remote, Tried: rails[0].Dial})
	}
}

// answersFirstRail reports whether a search has reached the peer on the path of the first handshake. That handshake will then probably
// succeed soon: the path has been repaired, or the peer is about to notice that our predecessor's session is dead.
func (s *Set) answersFirstRail() bool {
	var failure *supervision.Failure
	return s.outage.answers && !s.view.handshaken() && errors.As(s.lastFailure, &failure) && failure.Class != supervision.Bug
}

func (e Searched) apply(s *Set) {
	answered := s.outage.answers
	s.outage.endSearch(e.Answers)
	if answered != e.Answers {
		s.informRails()
	}
	if e.Found != nil && s.view.opener && s.view.open && !s.view.handshaken() {
		s.lastFailure = nil
		for _, r := range s.rails.list {
			s.remove(r, errReplaced)
		}
		e.Found.apply(s)
	}
	if !e.Final {
		s.search()
	}
}
