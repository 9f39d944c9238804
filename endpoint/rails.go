package endpoint

import (
	"fmt"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"railyard/endpoint/internal/locate"
	"railyard/internal/paths"
	"railyard/rail"
	"railyard/wire"
)

// This file: which rails an endpoint has. The opener makes them, and ends them, as the devices of both sides come and go; the other
// side has those that the opener dials.

// railPlan describes a new rail. remote is the address shown to users; dial is set only at the opener.
type railPlan struct {
	path   paths.Path
	remote string
	dial   paths.Dial
	// chosen is set if the path manager asked for it.
	chosen bool
}

// open starts the session's first rail on the path on which the peer answered.
func (a *endpointActor) open(ctx actor.Context, c locate.Contact) {
	a.e.mu.Lock()
	opener := a.e.hs.opener
	a.e.mu.Unlock()
	if id, ok := a.free(); ok && opener {
		path := paths.Path{Pair: paths.Pair{Local: c.Dial.From, Remote: c.Address}, PinLocal: c.Dial.NIC != ""}
		a.ensure(ctx, id, railPlan{path: path, remote: c.Address, dial: c.Dial})
	}
}

// ensure makes the rail's actor unless it is there.
func (a *endpointActor) ensure(ctx actor.Context, id wire.RailID, p railPlan) *actor.PID {
	e := a.e
	e.mu.Lock()
	for int(id) >= len(e.rails) {
		e.rails = append(e.rails, nil)
	}
	r := e.rails[id]
	if r == nil {
		r = &railRecord{id: id, local: p.path.Local, remote: p.remote, path: p.path, dial: p.dial, since: e.m.now()}
		r.use.contact = !p.chosen
		if kind := e.m.cfg.Kinds[p.dial.Kind]; kind != nil {
			r.kind = railDialer{kind, e, r}
		}
		e.rails[id] = r
	}
	opener := e.hs.opener
	pid := r.pid
	e.mu.Unlock()
	if pid != nil {
		return pid
	}
	props, err := rail.Props(rail.Config{
		ID: id, Peer: e.address, Local: p.path.Local, Remote: p.remote, Kind: r.kind, Dials: opener && r.kind != nil,
		Joiner: joiner{e}, Policy: e.railPolicy(id), Health: e.m.cfg.Health, Clock: e.m.now, Track: e.m.track,
		Publish: e.publishRail, Logger: e.m.cfg.Logger,
		RailProps: e.m.cfg.RailProps, TransportProps: e.m.cfg.TransportProps,
	})
	if err != nil {
		panic(fmt.Errorf("rail %d to %s: %w", id, e.address, err)) // checked at Start: a bug
	}
	pid = ctx.SpawnPrefix(props, fmt.Sprintf("rail-%d-", id))
	e.mu.Lock()
	r.pid = pid
	e.mu.Unlock()
	if opener {
		ctx.Send(pid, &rail.Connect{})
	}
	return pid
}

// accept hands a connection that the peer dialed to its rail. The peer may have given the rail's number to another pair.
func (a *endpointActor) accept(ctx actor.Context, m *accepted) {
	e := a.e
	if _, busy := a.busy[m.id]; busy || e.Err() != nil { // the peer dials again
		e.discard(m)
		return
	}
	pid := a.ensure(ctx, m.id, railPlan{path: m.path, remote: m.path.Remote})
	e.mu.Lock()
	if r := e.record(m.id); r != nil {
		if r.path != m.path {
			r.use = railUse{lossHidden: r.use.lossHidden}
		}
		r.path, r.local, r.remote = m.path, m.path.Local, m.path.Remote
		// The opener may have ended the rail at once, and that news may have overtaken the handshake.
		r.unlisted = a.listed.GetSerial() > m.serial && !slices.Contains(a.listed.GetRails(), uint32(m.id))
	}
	e.mu.Unlock()
	m.message.Local, m.message.Remote = m.path.Local, m.path.Remote
	ctx.Send(pid, m.message)
}

// discard ends a connection that no rail takes.
func (e *Endpoint) discard(m *accepted) {
	e.mu.Lock()
	e.dropPending(m.id, m.message.Generation)
	e.mu.Unlock()
	m.message.Conn.Kill()
	e.m.track(m.message.Conn.Close)
}

// yield stops the rails that dial: the peer opened the session, and dials.
func (a *endpointActor) yield(ctx actor.Context) {
	e := a.e
	e.mu.Lock()
	var stop []*actor.PID
	for _, r := range e.rails {
		if r != nil && r.pid != nil {
			stop = append(stop, r.pid)
		}
	}
	e.rails = nil
	e.mu.Unlock()
	for _, pid := range stop {
		ctx.Stop(pid)
	}
}

// roster is what the endpoint actor needs to number its rails, and to keep the peer informed of them.
//
// Owner: the endpoint actor's turn.
type roster struct {
	// busy are numbers whose rail is still stopping: nothing that it says may be taken for its successor's.
	busy map[wire.RailID]*actor.PID
	// serial counts the changes of this side's rails, said what the peer was told of it.
	serial, said uint64
	pace         pace
	// listed is the opener's latest list of rails, at the other end.
	listed *wire.Devices
	// due looks at what the peer has told.
	due *time.Timer
}

// deviceNews takes what has changed about devices.
func (a *endpointActor) deviceNews(ctx actor.Context, message any) {
	switch m := message.(type) {
	case *devicesChanged:
		a.devicesChanged(ctx, m.back)
	case *devicesTold:
		a.devicesTold(ctx)
	case *revise:
		a.pace.took(a.e.m.now())
		a.takeTold(ctx)
	case *actor.Terminated:
		for id, pid := range a.busy {
			if pid.Equal(m.Who) { // what it has sent is in the mailbox already
				ctx.Send(ctx.Self(), &freed{id: id})
			}
		}
	case *freed:
		if delete(a.busy, m.id); len(a.busy) == 0 {
			a.railsChanged(ctx)
		}
	default:
		a.pathNews(ctx, message)
	}
}

// devicesChanged: the opener pairs anew, the other side tells the opener. Rails at devices that are back need not wait.
func (a *endpointActor) devicesChanged(ctx actor.Context, back []string) {
	for _, r := range a.e.records() {
		if r.pid != nil && slices.Contains(back, r.local) {
			ctx.Send(r.pid, &rail.LinkHint{Up: true})
		}
	}
	a.resurvey(ctx)
}

// devicesTold: the peer has told something new. It is looked at no more often than its pace allows.
func (a *endpointActor) devicesTold(ctx actor.Context) {
	if a.due != nil {
		a.due.Stop()
	}
	if a.e.silent() { // the news may be the only way to the peer
		a.pace.gap = paceMin
	}
	root, self := a.e.root, ctx.Self()
	wait := a.pace.wait(a.e.m.now())
	if wait == 0 {
		a.pace.took(a.e.m.now())
		a.takeTold(ctx)
		return
	}
	a.due = time.AfterFunc(wait, func() { root.Send(self, &revise{}) })
}

// takeTold does what follows from what the peer has told.
func (a *endpointActor) takeTold(ctx actor.Context) {
	e := a.e
	e.mu.Lock()
	told := e.inventory.news
	e.inventory.news = nil
	if told != nil && !e.hs.opener {
		a.listed = told
		for _, r := range e.rails {
			if r != nil {
				r.unlisted = !slices.Contains(told.GetRails(), uint32(r.id))
			}
		}
	}
	e.mu.Unlock()
	a.resurvey(ctx)
}

// free gives the lowest number that no rail has.
func (a *endpointActor) free() (wire.RailID, bool) {
	a.e.mu.Lock()
	defer a.e.mu.Unlock()
	for id := range wire.RailID(maxRails) {
		if _, busy := a.busy[id]; !busy && a.e.record(id) == nil {
			return id, true
		}
	}
	return 0, false
}

// prune ends, at the side that does not dial, the rails that the opener no longer has. At the opener it ends a rail that served
// only for first contact.
func (a *endpointActor) prune(ctx actor.Context) {
	e := a.e
	var over []wire.RailID
	cause := errUnlisted
	e.look(func() {
		for _, r := range e.rails {
			if r != nil && r.unlisted && !e.hs.opener && !e.connected(r.id) {
				over = append(over, r.id)
			}
			if r != nil && e.hs.opener && r.use.onlyContact() && r.failed && !e.connected(r.id) {
				over, cause = append(over, r.id), errContactOver
			}
		}
	})
	for _, id := range over {
		a.end(ctx, id, cause)
	}
}

// Why rails end, besides that a device is gone.
var (
	errReplaced    = fmt.Errorf("replaced by a better NIC pair: %w", rail.ErrStopped)
	errContactOver = fmt.Errorf("it served only for first contact: %w", rail.ErrStopped)
	errUnlisted    = fmt.Errorf("removed by the peer: %w", rail.ErrStopped)
)

// connected tells whether a rail has a connection. Called with the lock held.
func (e *Endpoint) connected(id wire.RailID) bool {
	g := e.s.Lane(id).Current()
	return g != nil && !g.Fenced()
}

// end ends a rail for good. What it carried goes on over the others; its number is free once its actor has stopped.
func (a *endpointActor) end(ctx actor.Context, id wire.RailID, cause error) {
	e := a.e
	var r *railRecord
	e.locked(func(now time.Duration) {
		if r = e.record(id); r != nil {
			e.rails[id] = nil
			a.serial++
			e.s.Lane(id).FenceOlder(now, ^wire.Generation(0), cause)
		}
	})
	if r == nil {
		return
	}
	e.log.Info("rail removed",
		zap.Uint16("rail", uint16(id)), zap.String("local", r.local), zap.String("remote", r.remote), zap.Error(cause))
	e.m.cfg.Events.Publish(rail.Event{Kind: rail.RailEnded, Peer: e.address, Rail: id, Local: r.local, Remote: r.remote, Cause: cause})
	if r.pid != nil {
		a.busy[id] = r.pid
		ctx.Stop(r.pid)
	}
}
