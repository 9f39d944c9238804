package endpoint

import (
	"cmp"
	"fmt"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"railyard/endpoint/internal/rmaport"
	"railyard/internal/base/cause"
	"railyard/internal/protoactor"
	"railyard/internal/protoactor/callback"
	"railyard/rail"
	"railyard/rma"
)

// nodeActor is the parent and supervisor of a node's endpoint actors.
type nodeActor struct {
	m *Manager
	// endpoints maps each child's ID to its endpoint, until the child has stopped. The endpoint may have ended before that.
	endpoints map[string]*Endpoint
	sup       actor.Supervisor
}

// railStrategy restarts a rail actor that has panicked, and so lost its connection. It never gives up. Each panic within 5 s of the
// previous one adds 10 ms to the pause.
var railStrategy = actor.NewExponentialBackoffStrategy(5*time.Second, 10*time.Millisecond)

// spawnActors starts the node actor and the actor that reports link changes.
func (m *Manager) spawnActors() error {
	devices, err := rail.DevicesProps(rail.DevicesConfig{Track: m.track, Source: m.cfg.Links, Events: m.cfg.Events, Logger: m.log})
	if err != nil {
		return err
	}
	callback.GuardSubscribers(m.cfg.System)
	m.watcher = m.cfg.System.Root.SpawnPrefix(devices, "railyard-devices-")
	m.ports = sync.OnceValue(func() *rmaport.Table { return rmaport.NewTable(m.cfg.System, m.node, &m.memory, m.log) })
	props := actor.PropsFromProducer(func() actor.Actor { return &nodeActor{m: m, endpoints: make(map[string]*Endpoint)} })
	m.node = m.cfg.System.Root.SpawnPrefix(props, "railyard-")
	return nil
}

// Receive implements actor.Actor.
func (n *nodeActor) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *spawnEndpoint:
		props := actor.PropsFromProducer(func() actor.Actor { return newEndpointActor(m.e) },
			actor.WithDispatcher(actor.NewSynchronizedDispatcher(throughput)), protoactor.WithQuietEnd(),
			actor.WithSupervisor(railStrategy))
		m.e.pid = ctx.SpawnPrefix(props, "endpoint-")
		m.e.port = n.m.ports().Open(m.e.pid, m.e.address, m.e.startRequested)
		n.endpoints[m.e.pid.GetId()] = m.e
		ctx.Respond(&spawned{})
	case *rail.CardsChanged:
		n.m.nics.Notify(m)
	case *actor.Terminated:
		if e := n.endpoints[m.Who.GetId()]; e != nil {
			e.port.Close(cmp.Or(e.Err(), rma.ErrEndpointDown))
		}
		delete(n.endpoints, m.Who.GetId())
	case *revive:
		if n.endpoints[m.child.GetId()] != nil { // restarting a stopped actor would run it without a registered PID
			n.sup.RestartChildren(m.child)
		}
	}
}

// HandleFailure implements actor.SupervisorStrategy. A panic in an endpoint actor ends its session (rule 10), and the next use of the
// peer opens a new one. The actor stays suspended while the peer gets its goodbye. It is then restarted only to fail the requests in its
// mailbox, after which it stops.
func (n *nodeActor) HandleFailure(system *actor.ActorSystem, sup actor.Supervisor, child *actor.PID,
	_ *actor.RestartStatistics, reason, message any) {
	system.EventStream.Publish(&actor.SupervisorEvent{Child: child, Reason: reason, Directive: actor.RestartDirective})
	n.sup = sup
	e := n.endpoints[child.GetId()]
	if e == nil {
		return
	}
	message = actor.UnwrapEnvelopeMessage(message)
	text := fmt.Sprint(reason)
	if _, logged := reason.(*callback.Panic); !logged {
		text = "internal panic in the endpoint (" + text + ")"
		n.m.log.Error("internal panic in the endpoint actor; closing the endpoint", zap.String("peer", e.address),
			zap.Any("panic", reason), zap.String("message", fmt.Sprintf("%T", message)))
	}
	cause := cause.Reword(rma.ErrEndpointDown, "%s", text)
	root, self := system.Root, n.m.node
	e.depart(cause, func() {
		e.abandonMessage(message, rma.Unknown(cause))
		root.Send(self, &revive{child: child})
	})
}

// abandonMessage finishes the message that the endpoint actor was handling when it panicked. It is unknown how far the actor got, so
// every step here must be harmless if it has already been done.
func (e *Endpoint) abandonMessage(message any, cause error) {
	switch m := message.(type) {
	case *startOp:
		m.o.complete(cause)
	case *accepted:
		e.discard(m.event)
	}
	if t, ok := message.(ticketed); ok {
		e.handled(t)
	}
}
