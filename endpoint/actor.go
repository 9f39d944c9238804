package endpoint

import (
	"github.com/asynkron/protoactor-go/actor"

	"railyard/endpoint/internal/handshake"
	"railyard/endpoint/railset"
	"railyard/internal/base/cause"
	"railyard/rail"
	"railyard/rma"
)

// throughput is how many messages an endpoint or rail actor handles in a sender's goroutine before it yields.
const throughput = 64

// endpointActor owns the rails of one session and supervises their actors. It also puts flushes and cancels in order with the
// operations that were requested before them. messages.go has its protocol.
type endpointActor struct {
	e     *Endpoint
	rails railDriver
	// stopping is set while the actor must not stop itself: it is already stopping, or has yet to empty its mailbox after a restart.
	stopping bool
	// restarted is set in the instance that follows a panic. It only empties the mailbox, and leaves the published rails as they were.
	restarted bool
}

func newEndpointActor(e *Endpoint) *endpointActor {
	return &endpointActor{e: e, rails: newRailDriver(e)}
}

// Receive implements actor.Actor.
func (a *endpointActor) Receive(ctx actor.Context) {
	e := a.e
	switch m := ctx.Message().(type) {
	case *startOp:
		e.handled(m)
		e.beginQueued(m.o)
	case *cancelOp:
		e.handled(m)
		e.cancel(m.o)
	case *abandonOp:
		e.handled(m)
		e.abandon(m.o)

	case *accepted:
		e.handled(m)
		a.step(ctx, m.event, nil)
	case *railEvent:
		a.step(ctx, m.event, m.done)
	case *railsChanged:
		a.step(ctx, railset.LanesChanged{}, nil)
	case *railTimer:
		a.rails.stopTimer() // so that the step sets it again, even to the same time
		a.step(ctx, railset.Tick{}, nil)
	case *rail.Joined:
		a.step(ctx, railset.RailJoined{Rail: m.Rail}, nil)
	case *rail.Broke:
		a.step(ctx, railset.RailBroke{Broke: m}, nil)
	case *rail.GaveUp:
		a.step(ctx, railset.RailGaveUp{GaveUp: m}, nil)
	case *rail.LinkChanged:
		a.step(ctx, railset.LinkChanged{LinkChanged: m}, nil)
	case *actor.Terminated:
		a.rails.terminated(ctx, m.Who)

	default:
		a.receiveLifecycle(ctx)
	}
	if !a.stopping && e.submitted.Load() == 0 && e.hasEnded() {
		a.stopping = true
		ctx.Stop(ctx.Self())
	}
}

func (a *endpointActor) step(ctx actor.Context, event railset.Event, done chan<- struct{}) {
	if !a.restarted {
		a.rails.handle(ctx, event, done)
	} else if connection, ok := event.(railset.Accepted); ok {
		a.e.discard(connection)
	}
}

// receiveLifecycle handles the messages that start and stop the actor, and those that end the endpoint.
func (a *endpointActor) receiveLifecycle(ctx actor.Context) {
	e := a.e
	switch m := ctx.Message().(type) {
	case *actor.Started:
		a.started(ctx)
	case *actor.Stopping, *actor.Restarting:
		a.stopping = true
		a.rails.stopTimer()
		e.end(cause.Reword(rma.ErrEndpointDown, "the endpoint was stopped"))
	case *finish:
		a.stopping = false
	case *peerLeft:
		e.endIfGone(nil)
	case *peerRestarted:
		e.end(rma.ErrPeerRestarted)
	case *sessionLost:
		a.sessionLost(m)
	case *rail.Escalated:
		f := m.Failure
		e.depart(withLastFailure("the supervision policy closed the endpoint", rma.ErrEndpointDown, &f), nil)
	}
}

func (a *endpointActor) started(ctx actor.Context) {
	e := a.e
	if e.hasEnded() { // finish goes to the back of the mailbox, so that everything before it is handled first
		a.restarted, a.stopping = true, true
		ctx.Send(ctx.Self(), &finish{})
		return
	}
	e.m.warn(e.address)
	ctx.Send(e.m.watcher, &rail.WatchDevices{PID: ctx.Self()})
	a.step(ctx, railset.LanesChanged{}, nil)
}

// sessionLost ends the endpoint, unless it has since given up that session for one that the peer opened.
func (a *endpointActor) sessionLost(m *sessionLost) {
	e := a.e
	e.mu.Lock()
	ours := handshake.SessionID(m.id) == e.hs.ID()
	e.mu.Unlock()
	if ours {
		e.end(m.cause)
	}
}
