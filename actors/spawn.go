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

// Errors of remote spawning. Test for them with errors.Is.
var (
	// ErrUnknownKind means that the kind is not in the peer's [Config.Kinds].
	ErrUnknownKind = errors.New("actors: unknown actor kind (add it to the peer's Config.Kinds)")
	// ErrNameTaken means that the peer already has an actor of that name. Its PID is returned with the error.
	ErrNameTaken = errors.New("actors: actor name already in use")
	// ErrNotAllowed means that the peer's [Config.Allow] or [Config.Authorize] rejected a message or spawn.
	ErrNotAllowed = errors.New("actors: access denied by the receiver's Config.Allow or Config.Authorize")
	// ErrTooManySpawned means that the peer has reached its [Config.MaxSpawned].
	ErrTooManySpawned = errors.New("actors: too many remotely spawned actors (raise the peer's Config.MaxSpawned)")
	// ErrSpawnFailed means that spawning failed at the peer.
	ErrSpawnFailed = errors.New("actors: remote spawn failed (see the peer's log)")
)

// activatorName is how peers address whoever spawns; that of protoactor's own remote has it too.
const activatorName = "activator"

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

// Answers beyond remote.ResponseStatusCode's.
const (
	statusNotAllowed = int32(remote.ResponseStatusCodeMAX) + 100 + iota
	statusTooMany
	statusFailed
)

// Spawn starts an actor with a generated name on the node at address. The kind must be in that node's [Config.Kinds].
//
// Errors wrap [ErrUnknownKind], [ErrNotAllowed], [ErrTooManySpawned], [ErrSpawnFailed], rma.ErrNoRoute or rma.ErrShutdown. After
// rma.ErrEndpointDown, rma.ErrPeerRestarted or the context's error, the actor may have been started.
func (n *Node) Spawn(ctx context.Context, address, kind string) (*actor.PID, error) {
	return n.SpawnNamed(ctx, address, "", kind)
}

// SpawnNamed is like [Node.Spawn] with a name of up to 512 bytes. A name always yields the same PID, even after the peer restarts.
// If it is in use, SpawnNamed returns the existing PID and [ErrNameTaken].
func (n *Node) SpawnNamed(ctx context.Context, address, name, kind string) (*actor.PID, error) {
	pid, err := n.spawnAt(ctx, address, &remote.ActorPidRequest{Name: name, Kind: kind})
	if err != nil {
		return pid, fmt.Errorf("spawning %q of kind %q at %s: %w", name, kind, address, err)
	}
	return pid, nil
}

func (n *Node) spawnAt(ctx context.Context, address string, request *remote.ActorPidRequest) (*actor.PID, error) {
	if n.isLocal(address) {
		answer, err := n.ask(ctx, n.activator, request)
		if err != nil {
			return nil, err
		}
		return spawned(answer)
	}
	e, err := n.Connect(ctx, address)
	if err != nil {
		return nil, err
	}
	answer, err := n.ask(ctx, actor.NewPID(e.Address(), activatorName), request)
	if errors.Is(err, actor.ErrDeadLetter) && e.Err() != nil {
		return nil, e.Err()
	}
	if err != nil {
		return nil, err
	}
	return spawned(answer)
}

// reply takes the first message that it is sent. It stands in for a protoactor future where a context bounds the wait: such a future,
// ended from outside while its answer comes, is written by both.
type reply chan any

var _ actor.Process = reply(nil)

// SendUserMessage implements actor.Process.
func (r reply) SendUserMessage(_ *actor.PID, message any) {
	_, m, _ := actor.UnwrapEnvelope(message)
	select {
	case r <- m:
	default:
	}
}

// SendSystemMessage implements actor.Process.
func (r reply) SendSystemMessage(pid *actor.PID, message any) { r.SendUserMessage(pid, message) }

// Stop implements actor.Process: there is nothing to end.
func (reply) Stop(*actor.PID) {}

// await has a reply sent to, and waits for that until ctx ends. The reply has a future's name, so that it learns of a peer's end.
func (n *Node) await(ctx context.Context, send func(self *actor.PID)) (any, error) {
	r := make(reply, 1)
	self, _ := n.system.ProcessRegistry.Add(r, "future"+protoactor.NextID(n.system)) // ids are not given twice
	defer n.system.ProcessRegistry.Remove(self)
	send(self)
	select {
	case m := <-r:
		if _, dead := m.(*actor.DeadLetterResponse); dead {
			return nil, actor.ErrDeadLetter
		}
		return m, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// ask is a request that waits until ctx ends.
func (n *Node) ask(ctx context.Context, pid *actor.PID, message any) (any, error) {
	return n.await(ctx, func(self *actor.PID) { n.system.Root.RequestWithCustomSender(pid, message, self) })
}

// spawned reads the activator's answer.
func spawned(answer any) (*actor.PID, error) {
	response, ok := answer.(*remote.ActorPidResponse)
	if !ok {
		return nil, fmt.Errorf("unexpected response %T: %w", answer, ErrBadMessage)
	}
	switch response.GetStatusCode() {
	case remote.ResponseStatusCodeOK.ToInt32():
		if response.GetPid() == nil {
			return nil, fmt.Errorf("response has no PID: %w", ErrBadMessage)
		}
		return response.GetPid(), nil
	case remote.ResponseStatusCodePROCESSNAMEALREADYEXIST.ToInt32():
		return response.GetPid(), ErrNameTaken
	case remote.ResponseStatusCodeERROR.ToInt32():
		return nil, ErrUnknownKind
	case statusNotAllowed:
		return nil, ErrNotAllowed
	case statusTooMany:
		return nil, ErrTooManySpawned
	default:
		return nil, fmt.Errorf("status %d: %w", response.GetStatusCode(), ErrSpawnFailed)
	}
}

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
	if err := n.authorize(Access{
		Peer: from.Address(), Target: request.GetName(), Message: d.Type.S, Kind: request.GetKind(),
	}); err != nil {
		n.system.Root.Send(sender, noActor(statusNotAllowed))
		n.events.Publish(rail.Event{Kind: rail.MessageRefused, Peer: from.Address(),
			Cause: fmt.Errorf("spawn of kind %q: %w", request.GetKind(), err)})
		return nil
	}
	if n.spawning.Add(1) > maxSpawning {
		n.spawning.Add(-1)
		n.system.Root.Send(sender, noActor(statusTooMany))
		return nil
	}
	n.system.Root.Send(n.activator, &actor.MessageEnvelope{Message: &spawnForPeer{request}, Sender: sender})
	return nil
}

func noActor(status int32) *remote.ActorPidResponse {
	return &remote.ActorPidResponse{StatusCode: status}
}

// spawnForPeer is a peer's request, counted in Node.spawning; endSpawned ends spawning, and is answered with the ids of the living
// children. The activator adds each to stopped when it ends, and stops after the last.
type (
	spawnForPeer struct{ *remote.ActorPidRequest }
	endSpawned   struct{ stopped *sync.Map }
)

// activator spawns actors for peers. They are its children.
//
// Owner: the node, from Start to the end of Shutdown.
//
// An id is free before its actor's end is known here, and a child that took it by then would be forgotten with the one that
// ended. So whoever asks for such a name waits for the news.
type activator struct {
	node    *Node
	living  map[string]struct{}      // the ids of the children, until their ends are known
	later   []*actor.MessageEnvelope // requests for names of which an end is awaited; those of peers are at most maxSpawning
	ended   bool                     // no more of them
	stopped *sync.Map                // see endSpawned
}

func (n *Node) startActivator() (*actor.PID, error) {
	props := actor.PropsFromProducer(func() actor.Actor { return &activator{node: n, living: map[string]struct{}{}} })
	pid, err := n.system.Root.SpawnNamed(props, activatorID)
	if err != nil {
		return nil, fmt.Errorf("%w: the actor name %q is reserved (%w): rename your actor", ErrConfig, activatorID, err)
	}
	return pid, nil
}

// Receive implements actor.Actor.
func (a *activator) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *spawnForPeer:
		if a.answer(ctx, m.ActorPidRequest) {
			a.node.spawning.Add(-1)
		}
	case *remote.ActorPidRequest: // of this node
		a.answer(ctx, m)
	case *endSpawned:
		a.stopped = m.stopped
		ctx.Respond(slices.Collect(maps.Keys(a.living)))
		a.node.spawning.Add(maxSpawning) // peers are refused before they come here
		a.ended = true
		for _, request := range a.later {
			if request.Sender != nil {
				ctx.Send(request.Sender, noActor(statusTooMany))
			}
		}
		a.later = nil
		a.endIfAlone(ctx)
	case *actor.Terminated:
		if delete(a.living, m.Who.Id); a.ended {
			a.stopped.Store(m.Who.Id, nil)
		}
		for _, request := range a.later {
			ctx.Send(ctx.Self(), request)
		}
		a.later = nil
		a.endIfAlone(ctx)
	}
}

func (a *activator) endIfAlone(ctx actor.Context) {
	if a.ended && len(a.living) == 0 {
		ctx.Stop(ctx.Self())
	}
}

// answer spawns, and tells whoever asked. It is false where that has to wait.
func (a *activator) answer(ctx actor.Context, request *remote.ActorPidRequest) bool {
	pid := actor.NewPID(ctx.Self().Address, ctx.Self().Id+"/"+spawnedPrefix+request.GetName())
	if _, ours := a.living[pid.Id]; !ours || a.ended {
		ctx.Respond(a.spawn(ctx, request))
		return true
	}
	if _, lives := ctx.ActorSystem().ProcessRegistry.GetLocal(pid.Id); lives {
		ctx.Respond(a.taken(pid))
		return true
	}
	a.later = append(a.later, &actor.MessageEnvelope{Message: ctx.Message(), Sender: ctx.Sender()})
	return false
}

func (a *activator) taken(pid *actor.PID) *remote.ActorPidResponse {
	return &remote.ActorPidResponse{Pid: a.node.outward(pid), StatusCode: remote.ResponseStatusCodePROCESSNAMEALREADYEXIST.ToInt32()}
}

func (a *activator) spawn(ctx actor.Context, request *remote.ActorPidRequest) *remote.ActorPidResponse {
	props, known := a.node.cfg.Kinds[request.GetKind()]
	name := request.GetName()
	switch {
	case !known:
		return noActor(remote.ResponseStatusCodeERROR.ToInt32())
	case a.ended, len(a.living) >= a.node.cfg.MaxSpawned:
		return noActor(statusTooMany)
	case len(name) > maxSpawnedName:
		return noActor(statusFailed)
	case name == "":
		name = protoactor.NextID(ctx.ActorSystem())
	}
	pid, err := trySpawn(ctx, props, spawnedPrefix+name)
	var own *remote.ActivatorError
	switch {
	case err == nil:
		a.living[pid.Id] = struct{}{}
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
