package endpoint

import (
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"railyard/endpoint/railset"
	"railyard/internal/base/shutdown"
	"railyard/rail"
	"railyard/rail/paths"
	"railyard/wire"
)

// railDriver runs an endpoint's rail set: it steps the state machine, publishes its snapshots and carries out its actions.
//
// Owner: the endpoint actor's turn.
type railDriver struct {
	e   *Endpoint
	set *railset.Set
	// timer sends a Tick at deadline, which is 0 while it is stopped.
	timer    *time.Timer
	deadline time.Duration
	// stopping maps the ID of each rail actor that has been told to stop to the rail's number.
	stopping map[string]wire.RailID
	// followUps are the results of actions that were carried out within the turn.
	followUps []railset.Event
	waiters   []surveyWaiter
}

// surveyWaiter is a goroutine that waits for done to be closed, once the survey with that number is in force.
type surveyWaiter struct {
	survey uint64
	done   chan<- struct{}
}

func newRailDriver(e *Endpoint) railDriver {
	cfg := railset.Config{Peer: e.address, OutageLimit: e.m.cfg.OutageLimit, NamesNICs: e.m.nics.NamesNICs()}
	return railDriver{e: e, set: railset.New(e.m.now(), cfg), stopping: make(map[string]wire.RailID)}
}

// handle applies an event. If done is not nil, it is closed once the event and the survey that it needs are in force.
func (d *railDriver) handle(ctx actor.Context, event railset.Event, done chan<- struct{}) {
	d.step(ctx, event)
	if done != nil {
		d.waiters = append(d.waiters, surveyWaiter{d.set.SurveyNeeded(), done})
	}
	for len(d.followUps) > 0 {
		event, d.followUps = d.followUps[0], d.followUps[1:]
		d.step(ctx, event)
	}
	d.setTimer(ctx.Self())
	d.releaseWaiters()
}

func (d *railDriver) step(ctx actor.Context, event railset.Event) {
	e := d.e
	var view railset.View
	e.inspect(func() {
		e.laneWatch.stop()
		view = d.set.Observe(e.m.now(), e.s, e.endCause() != nil)
	})
	actions := d.set.Step(e.m.now(), view, event)
	before, snapshot := e.rails.snapshot(), d.set.Snapshot()
	e.rails.publish(snapshot)
	if !e.signals.wasUp() {
		d.announceAdmitted(snapshot.AdmittedSince(before))
	}
	for _, action := range actions {
		d.carryOut(ctx, action)
	}
	e.rails.commit(snapshot)
	if snapshot.Watching() { // releasing the lock also checks for a change since the view was taken
		e.locked(func(time.Duration) { e.laneWatch.start(snapshot) })
	}
}

// announceAdmitted announces the endpoint if one of these rails came up while it was not allowed to carry data. It must follow the
// snapshot's publication, so that laneUp covers a rail that comes up later.
func (d *railDriver) announceAdmitted(rails []wire.RailID) {
	e := d.e
	for _, id := range rails {
		var up *link
		e.inspect(func() {
			if lane := e.s.Lane(id); lane.Up() {
				up = linkOf(lane.Current())
			}
		})
		if up != nil {
			e.announceUp(up)
		}
	}
}

func (d *railDriver) setTimer(self *actor.PID) {
	e, at := d.e, d.set.Deadline()
	switch {
	case at == d.deadline:
	case at == 0:
		d.stopTimer()
	case d.timer == nil:
		d.timer = time.AfterFunc(at-e.m.now(), func() { e.root.Send(self, &railTimer{}) })
	default:
		d.timer.Reset(at - e.m.now())
	}
	d.deadline = at
}

func (d *railDriver) stopTimer() {
	if d.timer != nil {
		d.timer.Stop()
	}
	d.deadline = 0
}

func (d *railDriver) releaseWaiters() {
	var waiting []surveyWaiter
	for _, w := range d.waiters {
		if d.set.SurveyDone(w.survey) {
			close(w.done)
		} else {
			waiting = append(waiting, w)
		}
	}
	d.waiters = waiting
}

// terminated frees the number of a rail whose actor has stopped. Terminated is a system message and overtakes what that actor has
// sent, so the event goes to the back of the mailbox.
func (d *railDriver) terminated(ctx actor.Context, who *actor.PID) {
	if id, ok := d.stopping[who.GetId()]; ok {
		delete(d.stopping, who.GetId())
		ctx.Send(ctx.Self(), &railEvent{event: railset.RailStopped{Rail: id}})
	}
}

func (d *railDriver) carryOut(ctx actor.Context, action railset.Action) {
	switch e := d.e; a := action.(type) {
	case railset.LaneAction:
		e.locked(func(now time.Duration) { a.Apply(now, e.s) })
	case railset.StartRail:
		e.rails.setActor(a.Rail, ctx.SpawnPrefix(e.railProps(a), fmt.Sprintf("rail-%d-", a.Rail)))
	case railset.StopRail:
		d.stopRail(ctx, a)
	case railset.AbandonRail:
		ctx.Stop(e.rails.takeActor(a.Rail))
	case railset.Tell:
		ctx.Send(e.rails.actorOf(a.Rail), a.Message)
	case railset.Discard:
		e.discard(a.Accepted)
	case railset.Send:
		e.sendRailUpdate(a.Message)
	case railset.Survey:
		d.survey(ctx, a)
	case railset.Probe:
		d.inBackground(ctx, railset.Probed{Path: a.Path, Result: paths.Failed}, func() railset.Event { return e.probePath(a) })
	case railset.FindOpener:
		d.search(ctx, func() railset.Searched {
			e.searchOpener()
			return railset.Searched{}
		})
	case railset.Relocate:
		d.search(ctx, func() railset.Searched { return e.relocate(a.Remote, a.Tried) })
	case railset.WatchForExit:
		e.endIfGone(nil)
		e.checkForRefusals()
		e.watchAliases()
	case railset.OutageExpired:
		text := fmt.Sprintf("unreachable for %s (Config.OutageLimit)", e.m.cfg.OutageLimit)
		e.end(outageError{withLastFailure(text, e.unreachable(), a.LastFailure)})
	case railset.AllGivenUp:
		e.depart(withLastFailure("the supervision policy stopped every rail", e.unreachable(), a.LastFailure), nil)
	case railset.Warn:
		e.warnOfPaths(a)
	case railset.LogError:
		e.m.log.Warn(a.Summary, zap.String("peer", e.address), zap.Error(a.Err))
	case railset.AnnounceRedial:
		e.log.Info("redialing a slow connection", zap.Uint16("rail", uint16(a.Event.Rail)), zap.String("local", a.Event.Local))
		e.m.cfg.Events.Publish(a.Event)
	default:
		panic(fmt.Sprintf("endpoint: unknown action %T", action))
	}
}

func (d *railDriver) stopRail(ctx actor.Context, a railset.StopRail) {
	e := d.e
	e.log.Info("rail removed",
		zap.Uint16("rail", uint16(a.Rail)), zap.String("local", a.Local), zap.String("remote", a.Remote), zap.Error(a.Cause))
	e.m.cfg.Events.Publish(rail.Event{Kind: rail.RailEnded, Peer: e.address, Rail: a.Rail, Local: a.Local, Remote: a.Remote,
		Cause: a.Cause})
	pid := e.rails.takeActor(a.Rail)
	d.stopping[pid.GetId()] = a.Rail
	ctx.Stop(pid)
}

// survey runs a survey. One that looks up routes makes system calls, which an actor's turn must not wait for.
func (d *railDriver) survey(ctx actor.Context, a railset.Survey) {
	if d.e.m.surveysKernel() {
		d.inBackground(ctx, railset.Surveyed{}, func() railset.Event { return d.e.survey(a) })
	} else {
		d.followUps = append(d.followUps, d.e.survey(a))
	}
}

func (d *railDriver) search(ctx actor.Context, find func() railset.Searched) {
	m := d.e.m
	d.inBackground(ctx, railset.Searched{Final: true}, func() railset.Event {
		result := find()
		result.Final = m.phase.Reached(shutdown.Closing)
		return result
	})
}

// inBackground runs work in a goroutine and sends its result to the actor. If work panics, failed is sent instead, since the set waits
// for an answer.
func (d *railDriver) inBackground(ctx actor.Context, failed railset.Event, work func() railset.Event) {
	e, self := d.e, ctx.Self()
	e.m.track(func() {
		result := &railEvent{event: failed}
		defer e.root.Send(self, result)
		result.event = work()
	})
}

func (e *Endpoint) warnOfPaths(w railset.Warn) {
	fields := []zap.Field{zap.String("peer", e.address), zap.Error(w.Cause)}
	if w.At != (paths.Pair{}) {
		fields = append(fields, zap.String("local", w.At.Local), zap.String("remote", w.At.Remote))
	}
	e.m.log.Warn(w.Summary, fields...)
	e.m.cfg.Events.Publish(rail.Event{Kind: rail.DeviceWarning, Peer: e.address, Local: w.At.Local, Remote: w.At.Remote, Cause: w.Cause})
}
