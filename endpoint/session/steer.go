package session

import (
	"errors"
	"time"

	"railyard/internal/sched"
	"railyard/wire"
)

// Use is a lane's role in what this end sends. Data goes to the first role that has a working lane; control frames use all lanes.
type Use uint8

// The roles.
const (
	Active   = Use(sched.Active)
	Standby  = Use(sched.Standby)
	Draining = Use(sched.Draining) // carries data only as a last resort
	Unused   = Use(sched.Unused)   // never carries data
)

// ErrMTU is part of the cause of a rail's failure if its connections repeatedly pass the handshake but no full-size probe.
var ErrMTU = errors.New("small packets pass but large ones do not: check the MTU along the path")

// SetUse sets the lane's role, which outlives its generations. Queued work moves accordingly.
func (l *Lane) SetUse(now time.Duration, u Use) {
	l.s.now, l.path.Use = now, sched.Use(u)
	l.s.steer()
}

// Use returns the lane's role.
func (l *Lane) Use() Use { return Use(l.path.Use) }

// Carries reports whether the lane takes application data now.
func (l *Lane) Carries() bool { return l.path.Carries() }

// Weight returns the part of a full share that the lane gets, from 0 to 1.
func (l *Lane) Weight() float64 { return l.path.Weight() }

// Saturated reports whether Rate is the lane's capacity, as opposed to a lower bound.
func (l *Lane) Saturated() bool { return l.path.Saturated() }

// OnProbation reports whether the lane has returned from a failure and has not finished its ramp.
func (l *Lane) OnProbation(now time.Duration) bool { return l.path.OnProbation(now) }

// Idle reports whether no counted frame of ours is queued or unacknowledged on the lane, and none of the peer's is arriving.
func (l *Lane) Idle() bool {
	for _, g := range l.gens {
		if g.card != nil && len(g.card.held) > 0 {
			return false
		}
		if !g.end.settled && (g.out.inFlight > 0 || g.Backlogged() || !g.fenced && (g.Landing() || g.rx.batch > 0)) {
			return false
		}
	}
	return true
}

// Reset forgets the lane's measurements and failures, for when its number is given to another path.
func (l *Lane) Reset() {
	l.path.Reset()
	l.Rate, l.RoundTrip, l.Jitter, l.MinRoundTrip = 0, 0, 0, 0
	l.s.steer()
}

// backlog returns the bytes that a new frame would wait behind.
func (l *Lane) backlog() uint64 {
	g := l.current
	return g.out.inFlight + uint64(g.queue.unplanned+g.queue.assigned)
}

func (g *Generation) takesData() bool { return !g.fenced && g.lane.Carries() }

// generation returns the current generation of a path, or nil for nil.
func (s *Session) generation(p *sched.Path) *Generation {
	if p == nil {
		return nil
	}
	return s.lanes[p.ID].current
}

// best returns the generation for a frame with n bytes of payload, or nil if no lane takes data.
func (s *Session) best(n int) *Generation {
	g := s.generation(s.sched.Pick(n + wire.HeaderSize))
	if g != nil {
		g.queue.assigned += n
	}
	return g
}

// steer reviews the lanes, and moves work if the carriers have changed.
func (s *Session) steer() {
	if s.review() {
		s.reoffer()
	}
	s.route()
}

// review updates the scheduler, and takes operations off lanes that no longer carry. It reports whether reoffer must follow.
func (s *Session) review() bool {
	for _, l := range s.lanes {
		if l != nil {
			l.path.Up = l.Up() && s.closed == nil
		}
	}
	deadline := s.sched.Deadline()
	changed := s.sched.Review(s.now)
	s.due = s.due || s.sched.Deadline() != deadline
	for _, l := range s.lanes {
		if l == nil || !l.path.Up {
			continue
		}
		if !l.Carries() {
			l.current.dropOffers()
		}
		if l.path.ProbeDue() {
			s.wake(l.current)
		}
	}
	return changed && s.closed == nil
}

func (g *Generation) dropOffers() {
	for _, queue := range [...]*fifo[*Op]{&g.queue.offers, &g.queue.small} {
		for _, o := range queue.all() {
			o.off(g)
		}
		queue.reset()
	}
	g.queue.assigned = 0
}
