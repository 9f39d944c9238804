package railset

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"railyard/rail"
	"railyard/rail/paths"
)

// planner runs the path manager, and skips plans whose input has not changed. Only the opener plans.
type planner struct {
	manager paths.Manager
	// topology and rails are the input of the latest plan. settled says that the same input would call for nothing new.
	topology *paths.Topology
	rails    []paths.Rail
	settled  bool
	due      alarm
}

// plan returns a new plan, or false if the latest one still holds.
func (p *planner) plan(now time.Duration, t *paths.Topology, rails []paths.Rail) (paths.Plan, bool) {
	if p.settled && t == p.topology && slices.Equal(rails, p.rails) {
		return paths.Plan{}, false
	}
	if p.topology != nil && !t.Equivalent(p.topology) {
		p.manager.Forget()
	}
	plan := p.manager.Plan(now, t, rails)
	p.topology, p.rails, p.settled, p.due = t, rails, len(plan.Start) == 0, alarm(plan.Next)
	return plan, true
}

func (p *planner) probed(now time.Duration, path paths.Path, result paths.Result) {
	p.settled = false
	p.manager.Probed(now, path, result)
}

// expire reports whether the path manager has asked for a plan by now.
func (p *planner) expire(now time.Duration) bool {
	if !p.due.expire(now) {
		return false
	}
	p.settled = false
	return true
}

var errNoDataPath = errors.New("no pair of the two nodes' NICs may carry data: check their roles and routes")

// plan asks the path manager which rails to start and stop, and which paths to probe.
func (s *Set) plan() {
	t := s.reports.topology
	if !s.view.opener || !s.view.open || t == nil {
		return
	}
	rails := s.pathStates()
	s.planner.manager.ProbesRDMA = s.view.handshaken()
	plan, isNew := s.planner.plan(s.now, t, rails)
	if !isNew {
		return
	}
	for _, p := range plan.Gone {
		s.removePath(p, paths.ErrNICGone)
	}
	for _, p := range plan.Stop {
		s.retirePath(p)
	}
	s.startRails(plan.Start)
	if len(rails)+len(plan.Start) == 0 {
		s.lastFailure = errNoDataPath
		s.warn("no path for data", paths.Pair{}, errNoDataPath)
	}
	for _, p := range plan.Probe {
		unlisted := func(a paths.Address) bool { return a.Address == p.Remote && a.Unlisted }
		s.emit(Probe{p, t.Dial(p), slices.ContainsFunc(t.Remote.Addresses, unlisted)})
	}
	for _, u := range plan.Unpaired {
		s.warn("NIC is used in no rail", u.Pair, fmt.Errorf("not usable for a rail to %s: %w", s.cfg.Peer, u.Why))
	}
}

// pathStates returns the state of each path that has rails for data. Siblings count as one.
func (s *Set) pathStates() (list []paths.Rail) {
	for _, r := range s.rails.list {
		if r.contactOnly() {
			continue
		}
		if i := slices.IndexFunc(list, func(sibling paths.Rail) bool { return sibling.Path == r.Path }); i >= 0 {
			list[i].State = paths.Merge(list[i].State, s.pathState(r))
			list[i].Held = list[i].Held || r.Hold() != nil
		} else {
			list = append(list, paths.Rail{Path: r.Path, State: s.pathState(r), Held: r.Hold() != nil})
		}
	}
	return list
}

func (s *Set) pathState(r *Rail) paths.State {
	switch lane := s.view.lane(r.ID); {
	case r.history.givenUp || r.outOfService():
		return paths.Abandoned
	case lane.works():
		return paths.Up
	case lane.suspect:
		return paths.Suspect
	case !r.history.failed && (!r.history.everUp || lane.connected && lane.unproven):
		return paths.Dialing
	}
	return paths.Down
}

// startRails starts a rail on each path. Numbers are assigned in the order of the node's bindings, so that users can predict them.
func (s *Set) startRails(list []paths.Path) {
	t := s.reports.topology
	binding := func(p paths.Path) int {
		return slices.IndexFunc(t.Local.Addresses, func(a paths.Address) bool { return a.Bound == p.Local && !a.DialOnly })
	}
	slices.SortStableFunc(list, func(p, q paths.Path) int { return binding(p) - binding(q) })
	for _, p := range list {
		id, ok := s.rails.free()
		if !ok { // some rails are still stopping, and another plan follows when they have stopped
			return
		}
		s.add(Rail{ID: id, Path: p, Remote: paths.Zoned(p.Local, p.Remote), Dial: t.Dial(p)})
		s.inventory.railAdded()
		s.emit(Tell{id, &rail.Reachable{Yes: !s.view.unheard()}})
	}
}

func (s *Set) removePath(p paths.Path, cause error) {
	for _, r := range s.rails.list {
		if r.Path == p {
			s.remove(r, cause)
		}
	}
}

// retirePath removes the rails on a path that others have replaced. Working ones are emptied and closed first, so that neither end sees
// a failover. The plan that follows their close removes them.
func (s *Set) retirePath(p paths.Path) {
	emptying := false
	for _, r := range s.rails.list {
		if r.Path == p && s.isUp(r) {
			s.beginRedial(r)
			emptying = true
		}
	}
	if !emptying {
		s.removePath(p, errReplaced)
	}
}

func (e Probed) apply(s *Set) {
	s.planner.probed(s.now, e.Path, e.Result)
	if e.Identified {
		s.surveys.translations.NoteProxy(e.Path.Remote, e.Behind)
		s.resurvey()
	}
	for _, r := range s.rails.list {
		if r.Path != e.Path {
			continue
		}
		r.proof.probed(e.Result)
		if e.Result == paths.Reached && s.view.unheard() { // it need not wait for its backoff
			s.emit(Tell{r.ID, &rail.DialBeside{}})
		}
	}
	s.plan()
}
