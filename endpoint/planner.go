package endpoint

import (
	"fmt"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"railyard/endpoint/internal/locate"
	"railyard/internal/feature"
	"railyard/internal/paths"
	"railyard/rail"
)

// This file runs the path manager in the endpoint actor. Only the opener has paths to manage: the other end accepts what it dials.

// To the endpoint actor.
type (
	// resurvey asks for a survey, and surveyed says that it is done.
	resurvey struct{ noLetter }
	surveyed struct{ noLetter }
	// replan is the path manager's timer, and assess that of the check for shared NICs.
	replan struct{ noLetter }
	assess struct{ noLetter }
	probed struct {
		noLetter
		path   paths.Path
		result paths.Result
	}
	// searched ends a search for the peer. found is set if the first rail should move there.
	searched struct {
		noLetter
		found *locate.Contact
	}
)

// planner is the endpoint actor's state for managing paths.
//
// Owner: the endpoint actor's turn.
type planner struct {
	manager paths.Manager
	// planned and plannedRails are the input of the last plan. current is set while the same input would call for nothing new.
	planned      *paths.Topology
	plannedRails []paths.Rail
	current      bool
	// surveying and searching are set while such a goroutine runs. outdated asks for another survey after this one.
	surveying, outdated, searching bool
	replan, assess                 *time.Timer
	// warned holds the warnings that were given.
	warned map[string]bool
}

// pathNews handles the planner's messages.
func (a *endpointActor) pathNews(ctx actor.Context, message any) {
	switch m := message.(type) {
	case *resurvey:
		a.resurvey(ctx)
	case *surveyed:
		a.surveying = false
		a.railsChanged(ctx)
		if a.outdated {
			a.resurvey(ctx)
		}
	case *replan:
		a.current = false
		a.plan(ctx)
	case *assess:
		a.assess = nil
		a.warnOfSharing()
		a.warnOfUnnamed()
	case *probed:
		a.current = false
		a.manager.Probed(a.e.m.now(), m.path, m.result)
		for _, r := range a.e.records() {
			if r.path == m.path && m.result == paths.Reached && r.pid != nil && a.e.silent() {
				ctx.Send(r.pid, &rail.DialBeside{}) // without waiting for its backoff
			}
		}
		a.plan(ctx)
	case *steerAgain:
		a.steerTimer = nil
		a.steer(ctx)
	case *sampleSiblings:
		a.sampleTimer = nil
		a.e.findStragglers()
		a.steer(ctx)
		a.addSiblings(ctx)
	case *searched:
		a.searched(ctx, m.found)
	}
}

// resurvey updates the topology, and then the rails.
func (a *endpointActor) resurvey(ctx actor.Context) {
	e := a.e
	e.mu.Lock()
	live := e.hs.agreed && e.over() == nil
	e.mu.Unlock()
	switch a.outdated = a.surveying; {
	case !live || a.surveying:
	case !e.m.nics.HasRoutes():
		e.survey()
		a.railsChanged(ctx)
	default:
		a.surveying = true
		self := ctx.Self()
		e.m.track(func() {
			defer e.root.Send(self, &surveyed{})
			e.survey()
		})
	}
}

// pathState returns the state of a rail for the path manager. Called with the lock held.
func (e *Endpoint) pathState(r *railRecord) paths.State {
	switch {
	case r.stopped || r.use.outOfService():
		return paths.Abandoned
	case e.s.Lane(r.id).Up():
		return paths.Up
	case e.connected(r.id) && e.s.Lane(r.id).Current().Suspect():
		return paths.Suspect
	case !r.failed && !r.everUp:
		return paths.Dialing
	}
	return paths.Down
}

// planInput returns the topology, or nil if this end has nothing to plan, and the state of each path that has rails.
func (a *endpointActor) planInput() (t *paths.Topology, rails []paths.Rail) {
	e := a.e
	e.mu.Lock()
	defer e.unlock()
	if t = e.network.topology; !e.hs.opener || e.over() != nil || t == nil {
		return nil, nil
	}
	for r := range e.eachRail {
		if e.updatePolicy(r); r.use.onlyContact() {
			continue
		}
		if t != a.planned { // a pinned port, or the NIC's name, may have changed
			if d := t.Dial(r.path); d.Kind != "" {
				r.dial = d
			}
		}
		if i := slices.IndexFunc(rails, func(sibling paths.Rail) bool { return sibling.Path == r.path }); i >= 0 {
			rails[i].State = paths.Merge(rails[i].State, e.pathState(r))
		} else {
			rails = append(rails, paths.Rail{Path: r.path, State: e.pathState(r)})
		}
	}
	return t, rails
}

// plan asks the path manager what to do, and does it.
func (a *endpointActor) plan(ctx actor.Context) {
	e := a.e
	t, rails := a.planInput()
	if t == nil || a.current && t == a.planned && slices.Equal(rails, a.plannedRails) {
		return
	}
	if a.planned != nil && !t.Equivalent(a.planned) {
		a.manager.Forget()
	}
	now := e.m.now()
	plan := a.manager.Plan(now, t, rails)
	a.planned, a.plannedRails, a.current = t, rails, len(plan.Start) == 0
	for _, p := range plan.Gone {
		a.endPath(ctx, p, ErrDeviceGone)
	}
	for _, p := range plan.Stop {
		a.replacePath(ctx, p)
	}
	if a.extend(ctx, t, plan.Start); len(rails)+len(plan.Start) == 0 {
		e.look(func() { e.lastFailure = errNoDataPath })
		a.warn("no path for data", paths.Pair{}, errNoDataPath)
	}
	self := ctx.Self()
	for _, p := range plan.Probe {
		e.m.track(func() {
			result := paths.Failed
			defer func() { e.root.Send(self, &probed{path: p, result: result}) }()
			result = e.probePath(t.Dial(p))
		})
	}
	for _, u := range plan.Unpaired {
		a.warn("NIC is used in no rail", u.Pair, fmt.Errorf("not usable for a rail to %s: %w", e.address, u.Why))
	}
	if a.replan != nil {
		a.replan.Stop()
	}
	if plan.Next > 0 {
		a.replan = time.AfterFunc(plan.Next-now, func() { e.root.Send(self, &replan{}) })
	}
}

// endPath ends all rails on a path.
func (a *endpointActor) endPath(ctx actor.Context, p paths.Path, cause error) {
	for _, r := range a.e.records() {
		if r.path == p {
			a.end(ctx, r.id, cause)
		}
	}
}

// replacePath ends the rails on a path that others have replaced. Working ones are emptied first, so that neither end sees a failover;
// the plan that follows their close ends them.
func (a *endpointActor) replacePath(ctx actor.Context, p paths.Path) {
	e, emptying := a.e, false
	e.look(func() {
		for r := range e.eachRail {
			if r.path == p && e.isUp(r) && e.s.Has(feature.Roles) {
				e.beginRedial(r)
				emptying = true
			}
		}
	})
	if emptying {
		a.steer(ctx)
	} else {
		a.endPath(ctx, p, errReplaced)
	}
}

// extend starts a rail on each path. Numbers are assigned in the order of the bindings.
func (a *endpointActor) extend(ctx actor.Context, t *paths.Topology, list []paths.Path) {
	here := a.e.m.nics.Snapshot()
	slices.SortStableFunc(list, func(p, q paths.Path) int { return here.Index(p.Local) - here.Index(q.Local) })
	for _, p := range list {
		id, ok := a.free()
		if !ok { // some are still stopping, and the next plan follows that
			return
		}
		pid := a.ensure(ctx, id, railPlan{path: p, remote: paths.Zoned(p.Local, p.Remote), dial: t.Dial(p), chosen: true})
		if a.serial > 0 { // the peer has a list of rails, which lacks this one
			a.serial++
		}
		ctx.Send(pid, &rail.Reachable{Yes: !a.e.silent()})
	}
}

// maxWarned bounds the warnings about the paths to one peer.
const maxWarned = 512

// warn logs and publishes a warning, once.
func (a *endpointActor) warn(summary string, at paths.Pair, cause error) {
	e, key := a.e, at.Local+">"+at.Remote+cause.Error()
	if a.warned[key] || len(a.warned) >= maxWarned {
		return
	}
	if a.warned == nil {
		a.warned = make(map[string]bool)
	}
	a.warned[key] = true
	fields := []zap.Field{zap.String("peer", e.address), zap.Error(cause)}
	if at != (paths.Pair{}) {
		fields = append(fields, zap.String("local", at.Local), zap.String("remote", at.Remote))
	}
	e.m.caution(summary, fields...)
	e.m.cfg.Events.Publish(rail.Event{Kind: rail.DeviceWarning, Peer: e.address, Local: at.Local, Remote: at.Remote, Cause: cause})
}

// search starts a search if one is called for.
func (a *endpointActor) search(ctx actor.Context) {
	a.e.watchForExit()
	e, self := a.e, ctx.Self()
	if a.searching || !e.silent() {
		return
	}
	e.mu.Lock()
	opener, agreed, failed := e.hs.opener, e.hs.agreed, e.lastFailure != nil
	e.mu.Unlock()
	switch rails := e.records(); {
	case !opener:
		a.searching = true
		e.m.track(func() {
			defer e.root.Send(self, &searched{})
			e.searchOpener()
		})
	case !agreed && failed && len(rails) == 1 && paths.Routed(rails[0].local):
		a.searching = true
		e.m.track(func() {
			result := &searched{}
			defer e.root.Send(self, result)
			result.found = e.relocate(rails[0].remote, rails[0].dial)
		})
	}
}

// searched moves the first rail to where the peer was found, and searches on if the peer is still silent.
func (a *endpointActor) searched(ctx actor.Context, found *locate.Contact) {
	e := a.e
	a.searching = false
	e.mu.Lock()
	move := found != nil && e.hs.opener && !e.hs.agreed && e.over() == nil
	if move {
		e.lastFailure = nil
	}
	e.mu.Unlock()
	if move {
		for _, r := range e.records() {
			a.end(ctx, r.id, errReplaced)
		}
		a.open(ctx, *found)
	}
	if !e.m.closing.Load() {
		a.search(ctx)
	}
}
