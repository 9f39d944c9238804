package problems

import (
	"fmt"
	"time"

	"railyard/snapshot"
)

// railStates sums up the rails to one peer that are in service.
type railStates struct {
	peer     string
	down     []*snapshot.Rail
	working  int
	degraded bool
	// outOfService counts the other rails, and drainedUp those of them that are drained and still work.
	outOfService, drainedUp int
}

func railStatesOf(e *snapshot.Endpoint) railStates {
	s := railStates{peer: e.Name}
	for i := range e.Rails {
		r := &e.Rails[i]
		switch {
		case r.OutOfService:
			s.outOfService++
			if r.Working() {
				s.drainedUp++
			}
			continue
		case r.Working():
			s.working++
		case r.Restarts > 0 || r.Since >= slow.Milliseconds(): // otherwise it is connecting for the first time
			s.down = append(s.down, r)
		}
		s.degraded = s.degraded || r.Degraded != ""
	}
	return s
}

// failure says which rail is down, since when, and that others work.
func (s railStates) failure() string {
	first := s.down[0]
	since := span(time.Duration(first.Since) * time.Millisecond)
	text := fmt.Sprintf("Rail %d to %s has been down for %s", first.ID, s.peer, since)
	if len(s.down) > 1 {
		text = fmt.Sprintf("%d rails to %s are down, rail %d for %s", len(s.down), s.peer, first.ID, since)
	}
	if s.working == 1 {
		return text + "; one other carries the load"
	}
	return text + fmt.Sprintf("; %d others carry the load", s.working)
}
