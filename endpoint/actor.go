package endpoint

import (
	"bytes"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/rail"
	"railyard/rma"
	"railyard/supervision"
	"railyard/wire"
)

// throughput is how many messages an actor of ours serves in a sender's goroutine before it lets others run.
const throughput = 64

// endpointActor supervises the rails of one epoch and starts its operations.
type endpointActor struct {
	e     *Endpoint
	timer *time.Timer
	// stopping: the actor has been told to stop, or is at it.
	stopping bool
	roster
	planner
	steerer
}

func newEndpointActor(e *Endpoint) *endpointActor {
	return &endpointActor{e: e, roster: roster{busy: make(map[wire.RailID]*actor.PID)}}
}

// Receive implements actor.Actor.
func (a *endpointActor) Receive(ctx actor.Context) {
	e := a.e
	switch m := ctx.Message().(type) {
	case *handed:
		e.served(m)
		e.beginHanded(m.o)
	case *takeBack:
		e.served(m)
		e.cancel(m.o)
	case *abandon:
		e.served(m)
		e.abandon(m.o)
	case *accepted:
		e.served(m)
		a.accept(ctx, m)
	default:
		a.facts(ctx, m)
	}
	if !a.stopping && e.starting.Load() == 0 && e.hasEnded() {
		a.stopping = true
		ctx.Stop(ctx.Self())
	}
}

// facts takes what rails, handshakes and timers report.
func (a *endpointActor) facts(ctx actor.Context, message any) {
	e := a.e
	switch m := message.(type) {
	case *actor.Started:
		if e.hasEnded() { // restarted: what is in the mailbox is answered first
			a.stopping = true
			ctx.Send(ctx.Self(), &finish{})
			return
		}
		e.m.warn(e.address)
		ctx.Send(e.m.watcher, &rail.WatchDevices{PID: ctx.Self()})
		a.railsChanged(ctx)
	case *actor.Stopping, *actor.Restarting:
		a.stopping = true
		for _, t := range []*time.Timer{a.timer, a.due, a.replan, a.assess, a.steerTimer, a.sampleTimer} {
			if t != nil {
				t.Stop()
			}
		}
		e.end(fmt.Errorf("the endpoint was stopped: %w", rma.ErrEndpointDown))
	case *open:
		a.open(ctx, m.contact)
	case *agreed:
		a.railsChanged(ctx)
	case *yielded:
		a.yield(ctx)
	case *railsChanged:
		a.railsChanged(ctx)
	case *rail.Joined:
		a.joined(m)
		a.resurvey(ctx) // its handshake has filled the ARP cache
	case *rail.Broke:
		a.broke(ctx, m)
	case *rail.GaveUp:
		a.gaveUp(m)
	case *rail.Escalated:
		a.escalated(m)
	case *finish:
		a.stopping = false
	case *peerLeft:
		e.end(fmt.Errorf("node %s has shut down: %w", e.address, join(supervision.ErrGoodbye, rma.ErrEndpointDown)))
	case *peerLeaves:
		a.peerLeaves()
	case *peerRestarted:
		e.end(fmt.Errorf("node %s: %w", e.address, rma.ErrPeerRestarted))
	case *sessionLost:
		a.sessionLost(m.id)
	case *outage:
		a.outage(ctx, m.due)
	case *rail.LinkChanged:
		a.hint(ctx, m)
		a.checkDetour(ctx, m)
	default:
		a.deviceNews(ctx, message)
	}
}

// besideGap keeps a dial that fails at once, as without a route, from being repeated in a busy loop: the policy paces it instead.
const besideGap = 100 * time.Millisecond

// railsChanged tells every rail whether the peer is reachable on another one, dials beside silent rails where none is
// usable (rule 6), and watches the outage.
func (a *endpointActor) railsChanged(ctx actor.Context) {
	e := a.e
	a.steer(ctx)
	a.prune(ctx)
	a.plan(ctx)
	a.addSiblings(ctx)
	a.tell()
	a.search(ctx)
	a.assessLater(ctx)
	type note struct {
		pid    *actor.PID
		other  bool
		beside bool
	}
	var notes []note
	e.look(func() {
		usable, now := 0, e.m.now()
		for _, r := range e.rails {
			if r != nil && e.s.Lane(r.id).Up() {
				usable++
			}
		}
		for _, r := range e.rails {
			if r == nil || r.pid == nil {
				continue
			}
			others := usable
			l := e.s.Lane(r.id)
			if l.Up() {
				others--
			}
			silent := l.Current() != nil && l.Current().Suspect()
			beside := silent && usable == 0 && e.hs.opener && now >= r.besideAfter
			if beside {
				r.besideAfter = now + besideGap
			} else if !silent || usable > 0 {
				r.besideAfter = 0
			}
			notes = append(notes, note{r.pid, others > 0, beside})
		}
	})
	for _, n := range notes {
		ctx.Send(n.pid, &rail.Reachable{Yes: n.other})
		if n.beside {
			ctx.Send(n.pid, &rail.DialBeside{})
		}
	}
	a.outage(ctx, 0)
}

// outage ends the endpoint when the peer was not heard of on any rail for OutageLimit, or sets the time to look again.
func (a *endpointActor) outage(ctx actor.Context, due time.Duration) {
	e := a.e
	now := e.m.now()
	over, next := e.outage(now, due)
	if over {
		e.mu.Lock()
		cause, last, limit := rma.ErrEndpointDown, e.lastFailure, e.m.cfg.OutageLimit
		if !e.everUp {
			cause = rma.ErrNoRoute
		}
		e.mu.Unlock()
		e.end(fmt.Errorf("%s was unreachable on all rails for %s (Config.OutageLimit): %w", e.address, limit, join(cause, last)))
		return
	}
	if a.timer != nil {
		a.timer.Stop()
		a.timer = nil
	}
	if next > 0 {
		root, self := e.root, ctx.Self()
		next += time.Millisecond
		a.timer = time.AfterFunc(next, func() { root.Send(self, &outage{due: now + next}) })
	}
}

// sessionLost: the peer has ended the session, which may have been given up for the peer's own since then.
func (a *endpointActor) sessionLost(id []byte) {
	e := a.e
	e.mu.Lock()
	ours := bytes.Equal(id, e.hs.id[:])
	e.mu.Unlock()
	if ours {
		e.end(fmt.Errorf("node %s has ended the session: %w", e.address, rma.ErrEndpointDown))
	}
}

// peerLeaves: the peer has refused a rail because it shuts down. Over rails that are up it says goodbye when it is done; where there
// never was one, it cannot.
func (a *endpointActor) peerLeaves() {
	e := a.e
	e.mu.Lock()
	up := e.everUp
	e.mu.Unlock()
	if !up {
		e.end(fmt.Errorf("node %s is shutting down: %w", e.address,
			join(supervision.ErrGoodbye, rma.ErrEndpointDown)))
	}
}

func (a *endpointActor) joined(m *rail.Joined) {
	e := a.e
	e.mu.Lock()
	if r := e.record(m.Rail); r != nil {
		r.everUp = true
		if m.Ramp.For > 0 {
			r.rampTill = m.Ramp.From + m.Ramp.For
		}
	}
	e.mu.Unlock()
}

func (a *endpointActor) broke(ctx actor.Context, m *rail.Broke) {
	e := a.e
	e.mu.Lock()
	f := m.Failure
	if e.lastFailure == nil || !e.planned(m.Rail, m.Generation) {
		e.lastFailure = &f
	}
	if r := e.record(m.Rail); r != nil {
		r.status.Reason = f.Error()
		if r.failed = true; m.Carried && !e.planned(m.Rail, m.Generation) {
			r.status.Restarts++
		}
	}
	e.mu.Unlock()
	a.railsChanged(ctx)
}

// gaveUp: a rail that the policy has stopped. Without any rail left there is nothing to wait for.
func (a *endpointActor) gaveUp(m *rail.GaveUp) {
	e := a.e
	e.mu.Lock()
	left := 0
	for _, r := range e.rails {
		if r == nil {
			continue
		}
		if r.id == m.Rail {
			r.status.Reason = "given up: " + m.Failure.Error()
			r.stopped = true
		}
		if !r.stopped {
			left++
		}
	}
	everUp := e.everUp
	e.mu.Unlock()
	if left > 0 {
		return
	}
	cause := rma.ErrEndpointDown
	if !everUp {
		cause = rma.ErrNoRoute
	}
	f := m.Failure
	e.depart(fmt.Errorf("the supervision policy stopped every rail to %s: %w", e.address, join(cause, &f)), nil)
}

func (a *endpointActor) escalated(m *rail.Escalated) {
	f := m.Failure
	a.e.depart(fmt.Errorf("the supervision policy closed the endpoint to %s: %w", a.e.address, join(rma.ErrEndpointDown, &f)), nil)
}

// hint passes a card's carrier change on to the rails that use the card.
func (a *endpointActor) hint(ctx actor.Context, m *rail.LinkChanged) {
	for _, r := range a.e.records() {
		if r.pid == nil {
			continue
		}
		ap, err := netip.ParseAddrPort(r.local)
		if err == nil && slices.Contains(m.Addresses, ap.Addr().Unmap()) {
			ctx.Send(r.pid, &rail.LinkHint{Up: m.Up})
		}
	}
}
