package actors

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/remote"
	"go.uber.org/zap"

	"railyard/endpoint"
	"railyard/endpoint/session"
	"railyard/internal/protoactor"
	"railyard/rail"
)

// activatorID is the activator's id. It is another one, since protoactor's cluster starts a remote beside this node, which
// takes the name.
const activatorID = "railyard-activator"

// spawnedPrefix begins the last part of the ids of actors that were spawned for others, as protoactor's do.
const spawnedPrefix = "Remote$"

// maxSpawning bounds the requests of peers that wait in the activator's mailbox, and maxSpawnedName their names, so that
// the whole id fits into a message.
const (
	maxSpawning    = 4096
	maxSpawnedName = 512
)

// activate takes what a peer sends to the activator; only requests for actors are for it.
func (n *Node) activate(from *endpoint.Endpoint, d *session.Delivery, message any) error {
	request, ok := message.(*remote.ActorPidRequest)
	if !ok {
		return fmt.Errorf("%T to the activator: %w", message, ErrReserved)
	}
	sender := n.senderOfDelivery(d)
	if sender == nil {
		return fmt.Errorf("spawn request without a sender: %w", ErrBadMessage)
	}
	r := &spawnRequest{ActorPidRequest: request, sender: sender, peer: from.Address()}
	if takeLink(request) {
		r.link = from
	}
	limit := int64(2 * maxSpawning) // a cancel needs no permission, and has a place even if requests have filled the queue
	if !isSpawnCancel(request) {
		limit = maxSpawning
		err := n.authorize(Access{Peer: from.Address(), Target: request.GetName(), Message: d.Type.S, Kind: request.GetKind()})
		if err == nil && r.link != nil {
			err = n.authorizeLink(from, request)
		}
		if err != nil {
			n.system.Root.Send(sender, noActor(statusNotAllowed))
			n.events.Publish(rail.Event{Kind: rail.MessageRefused, Peer: from.Address(),
				Cause: fmt.Errorf("spawn of kind %q: %w", request.GetKind(), err)})
			return nil
		}
	}
	if n.spawning.Add(1) > limit {
		n.spawning.Add(-1)
		n.system.Root.Send(sender, n.explainSpawnRefusal(from.Address(), spawnQueueFull))
		return nil
	}
	n.system.Root.Send(n.activator, r)
	return nil
}

func noActor(status int32) *remote.ActorPidResponse {
	return &remote.ActorPidResponse{StatusCode: status}
}

// spawnRequest is a request with its origin. Those of peers are counted in Node.spawning until they are answered.
type spawnRequest struct {
	*remote.ActorPidRequest
	sender *actor.PID
	peer   string             // empty for this node
	link   *endpoint.Endpoint // if set, the actor stops when this session ends
}

// spawnOrigin names a request, and the cancel that may follow it.
type spawnOrigin struct{ peer, sender string }

func (r *spawnRequest) origin() spawnOrigin { return spawnOrigin{r.peer, r.sender.GetId()} }

// endSpawned ends spawning, and is answered with the ids of the living children. The activator adds each to stopped when it ends, and
// stops after the last.
type endSpawned struct{ stopped *sync.Map }

// activator spawns actors for peers. They are its children.
//
// Owner: the node, from Start to the end of Shutdown.
//
// A child's id is free before its Terminated arrives here, and a new child with that id would be forgotten with the old one. So a
// request for such a name waits for the Terminated.
type activator struct {
	node    *Node
	living  map[string]*spawnedChild      // by id, until their Terminated arrives
	owed    map[spawnOrigin]*spawnedChild // those that a cancel would stop
	linked  linkedChildren
	later   []*spawnRequest // wait for a Terminated
	ended   bool            // nothing more is spawned
	stopped *sync.Map       // see endSpawned
}

type spawnedChild struct {
	pid      *actor.PID
	origin   spawnOrigin
	link     *endpoint.Endpoint // see spawnRequest
	canceled bool               // it is stopping
}

func (n *Node) startActivator() (*actor.PID, error) {
	props := actor.PropsFromProducer(func() actor.Actor {
		return &activator{node: n, living: map[string]*spawnedChild{}, owed: map[spawnOrigin]*spawnedChild{}, linked: linkedChildren{}}
	})
	pid, err := n.system.Root.SpawnNamed(props, activatorID)
	if err != nil {
		return nil, fmt.Errorf("%w: the actor name %q is reserved (%w): rename your actor", ErrConfig, activatorID, err)
	}
	return pid, nil
}

// Receive implements actor.Actor.
func (a *activator) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *spawnRequest:
		a.serve(ctx, m)
	case *remote.ActorPidRequest:
		a.serve(ctx, &spawnRequest{ActorPidRequest: m, sender: ctx.Sender()})
	case *endSpawned:
		a.stopped, a.ended = m.stopped, true
		ctx.Respond(slices.Collect(maps.Keys(a.living)))
		a.node.spawning.Add(2 * maxSpawning) // peers are refused before they come here
		a.serveLater(ctx)
		a.endIfAlone(ctx)
	case *sessionEnded:
		for child := range a.linked[m.with] {
			a.stop(child)
		}
	case *actor.Terminated:
		if child := a.living[m.Who.Id]; child != nil {
			a.release(child)
			a.linked.remove(child)
		}
		if delete(a.living, m.Who.Id); a.ended {
			a.stopped.Store(m.Who.Id, nil)
		}
		a.serveLater(ctx)
		a.endIfAlone(ctx)
	}
}

func (a *activator) endIfAlone(ctx actor.Context) {
	if a.ended && len(a.living) == 0 {
		ctx.Stop(ctx.Self())
	}
}

// serve answers a request, or defers it until the former actor of that name has terminated.
func (a *activator) serve(ctx actor.Context, r *spawnRequest) {
	if isSpawnCancel(r.ActorPidRequest) {
		a.cancel(r.origin())
		a.respond(ctx, r, noActor(statusCanceled))
		return
	}
	id := ctx.Self().Id + "/" + spawnedPrefix + r.GetName()
	child := a.living[id]
	if child == nil || a.ended {
		a.respond(ctx, r, a.spawn(ctx, r))
	} else if _, lives := ctx.ActorSystem().ProcessRegistry.GetLocal(id); lives && !child.canceled {
		a.release(child) // a second caller now relies on it
		a.respond(ctx, r, a.taken(child.pid))
	} else {
		a.later = append(a.later, r)
	}
}

func (a *activator) serveLater(ctx actor.Context) {
	waiting := a.later
	a.later = nil
	for _, r := range waiting {
		a.serve(ctx, r)
	}
}

func (a *activator) respond(ctx actor.Context, r *spawnRequest, response *remote.ActorPidResponse) {
	if r.peer != "" {
		a.node.spawning.Add(-1)
	}
	switch {
	case r.sender == nil:
	case response.GetStatusCode() == statusTooMany:
		ctx.Send(r.sender, a.node.explainSpawnRefusal(r.peer, spawnLimitReached))
	default:
		ctx.Send(r.sender, response)
	}
}

// cancel undoes a request whose caller has given up.
func (a *activator) cancel(origin spawnOrigin) {
	if i := slices.IndexFunc(a.later, func(r *spawnRequest) bool { return r.origin() == origin }); i >= 0 {
		a.later = slices.Delete(a.later, i, i+1)
		if origin.peer != "" {
			a.node.spawning.Add(-1)
		}
	}
	if child := a.owed[origin]; child != nil {
		a.stop(child)
	}
}

// stop tells a child to stop. It does not wait, as a router's Stop would.
func (a *activator) stop(child *spawnedChild) {
	a.release(child)
	a.linked.remove(child)
	child.canceled, child.link = true, nil
	a.node.inlets.PostSystem(child.pid.Id, &actor.Stop{})
}

// release keeps a cancel from stopping the child.
func (a *activator) release(child *spawnedChild) {
	if a.owed[child.origin] == child {
		delete(a.owed, child.origin)
	}
}

func (a *activator) taken(pid *actor.PID) *remote.ActorPidResponse {
	return &remote.ActorPidResponse{Pid: a.node.outward(pid), StatusCode: remote.ResponseStatusCodePROCESSNAMEALREADYEXIST.ToInt32()}
}

func (a *activator) spawn(ctx actor.Context, request *spawnRequest) *remote.ActorPidResponse {
	props, known := a.node.cfg.Kinds[request.GetKind()]
	name := request.GetName()
	switch {
	case !known:
		return noActor(remote.ResponseStatusCodeERROR.ToInt32())
	case a.ended, len(a.living) >= a.node.cfg.MaxSpawned:
		return noActor(statusTooMany)
	case len(name) > maxSpawnedName:
		return noActor(statusFailed)
	case request.link != nil && request.link.Err() != nil: // its sessionEnded may have come already
		return noActor(statusFailed)
	case name == "":
		name = protoactor.NextID(ctx.ActorSystem())
	}
	pid, err := trySpawn(ctx, props, spawnedPrefix+name)
	var own *remote.ActivatorError
	switch {
	case err == nil:
		child := &spawnedChild{pid: pid, origin: request.origin(), link: request.link}
		a.living[pid.Id], a.owed[child.origin] = child, child
		a.linked.add(child)
		return &remote.ActorPidResponse{Pid: a.node.outward(pid)}
	case errors.Is(err, actor.ErrNameExists):
		return a.taken(pid)
	case errors.As(err, &own):
		return noActor(own.Code)
	default:
		a.node.log.Error("remote spawn failed", zap.String("kind", request.GetKind()), zap.Error(err))
		return noActor(statusFailed)
	}
}

// trySpawn keeps a panic, of a kind's own way to spawn or about its props, from ending the actors that were spawned before.
func trySpawn(ctx actor.Context, props *actor.Props, name string) (pid *actor.PID, err error) {
	defer func() {
		if value := recover(); value != nil {
			err = &rail.PanicError{Value: value}
		}
	}()
	return ctx.SpawnNamed(props, name)
}

// stopActivator waits for the activator to stop, which it does after its last child. If ctx ends first, it stops them all.
func (n *Node) stopActivator(ctx context.Context) error {
	process, ok := n.system.ProcessRegistry.GetLocal(activatorID)
	if !ok {
		return nil
	}
	_, err := n.await(ctx, func(self *actor.PID) {
		process.SendSystemMessage(n.activator, &actor.Watch{Watcher: self})
	})
	if err == nil {
		return nil
	}
	n.system.Root.Stop(n.activator)
	return fmt.Errorf("remotely spawned actors are still running: %w", err)
}
