package actors

import (
	"context"
	"fmt"
	"strings"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/remote"

	"railyard/endpoint"
	"railyard/internal/feature"
	"railyard/internal/hostapi"
	"railyard/internal/protoactor"
	"railyard/rma"
)

// linkedPrefix before the kind of a spawn request asks the activator to stop the actor when the request's session ends. A release that
// does not know it has no such kind, so it cannot start an unlinked actor by mistake.
const linkedPrefix = reservedPrefix + "linked:"

// SpawnLinked is like [Node.Spawn], but the new actor is a child of the calling actor. Call it inside Receive, which it blocks until the
// child exists or ctx ends.
//
//   - The child stops when its parent stops or restarts. As with local children, the parent waits for that: if the child's node is
//     unreachable, for up to Config.OutageLimit.
//   - The child stops when its node's session with this node ends.
//   - The parent gets one actor.Terminated when the child stops, or with the reason AddressTerminated when the session ends. It can then
//     spawn a new child, on any node. Each node notices an outage by its own OutageLimit, so the two children may overlap.
//     A parent that is stopping or restarting gets Terminated too. SpawnLinked returns [ErrNoTarget] then, because a new child would keep
//     the parent from ending.
//
// A child that panics is restarted on its own node, like any spawned actor. To leave the decision to the parent, it stops itself instead.
// The parent's strategy does not restart a remote child, and the child's Context.Parent is not its linked parent: send it a PID to answer.
//
// Besides the errors of Spawn, it returns [rma.ErrUnsupported] for a peer of v0.2.0 or earlier, and [ErrNotAllowed] if the peer would not
// let this node watch and stop the child.
func (n *Node) SpawnLinked(ctx context.Context, parent actor.Context, address, kind string) (*actor.PID, error) {
	// Protoactor makes a child of whatever PID the spawn function returns.
	spawn := func(_ *actor.ActorSystem, _ string, _ *actor.Props, spawner actor.SpawnerContext) (*actor.PID, error) {
		if protoactor.Ending(spawner) {
			return nil, fmt.Errorf("the parent is stopping or restarting: %w", ErrNoTarget)
		}
		child, err := n.spawnLinkedAt(ctx, address, kind)
		if err != nil {
			return nil, err
		}
		return n.link(parent.Self().Id, child), nil
	}
	if parent == nil || parent.ActorSystem() != n.system {
		return nil, fmt.Errorf("the parent must be an actor of this node: %w", ErrNoTarget)
	}
	if _, alive := n.system.ProcessRegistry.GetLocal(parent.Self().Id); !alive {
		return nil, fmt.Errorf("the parent has stopped: %w", ErrNoTarget)
	}
	child, err := parent.SpawnNamed(actor.PropsFromFunc(func(actor.Context) {}, actor.WithSpawnFunc(spawn)), "linked")
	if err != nil {
		return nil, fmt.Errorf("spawning a linked actor of kind %q at %s: %w", kind, address, err)
	}
	return child, nil
}

func (n *Node) spawnLinkedAt(ctx context.Context, address, kind string) (*actor.PID, error) {
	if n.isLocal(address) { // there is no session to lose
		return n.spawnAt(ctx, address, &remote.ActorPidRequest{Kind: kind})
	}
	e, err := n.Connect(ctx, address)
	if err != nil {
		return nil, err
	}
	if !hostapi.Of(e).Has(feature.Links) {
		return nil, fmt.Errorf("the peer lacks the feature %q: %w", feature.Links, rma.ErrUnsupported)
	}
	return n.spawns.run(ctx, actor.NewPID(e.Address(), activatorName), &remote.ActorPidRequest{Kind: linkedPrefix + kind})
}

// link watches a child for its parent. The parent's own watch would not do: after an Unwatch, it would wait for the child forever.
//
// Owner: the process registry, until the child's Terminated arrives.
type link struct {
	node        *Node
	parent      string
	self, child *actor.PID
}

// link starts watching a child, and returns the PID under which its parent knows it.
func (n *Node) link(parent string, child *actor.PID) *actor.PID {
	process, _ := n.system.ProcessRegistry.Get(child)
	l := &link{node: n, parent: parent, child: child}
	if protoactor.IsRouter(process) {
		l.child = protoactor.BoundPID(n.system, child.Id, linkedRouter{process, n})
	}
	id := "railyard-link" + protoactor.NextID(n.system)
	l.self = n.system.NewLocalPID(id)
	n.system.ProcessRegistry.Add(l, id)
	process.SendSystemMessage(child, &actor.Watch{Watcher: l.self})
	return l.child
}

// SendSystemMessage implements actor.Process.
func (l *link) SendSystemMessage(_ *actor.PID, message any) {
	ended, ok := message.(*actor.Terminated)
	if !ok {
		return
	}
	registry := l.node.system.ProcessRegistry
	registry.Remove(l.self)
	parent, _ := registry.GetLocal(l.parent)
	l.node.inlets.PostSystemTo(parent, l.parent, &actor.Terminated{Who: l.child, Why: ended.Why})
}

// SendUserMessage implements actor.Process.
func (l *link) SendUserMessage(pid *actor.PID, message any) {
	l.node.system.DeadLetter.SendUserMessage(pid, message)
}

// Stop implements actor.Process.
func (*link) Stop(*actor.PID) {}

// linkedRouter is a local router as its parent sees it. A parent stops its children with a bare message, which a router would survive.
type linkedRouter struct {
	actor.Process
	node *Node
}

// SendSystemMessage implements actor.Process.
func (r linkedRouter) SendSystemMessage(pid *actor.PID, message any) {
	r.node.inlets.PostSystem(pid.Id, message)
}

// takeLink removes linkedPrefix from a peer's request, and reports whether it was there.
func takeLink(request *remote.ActorPidRequest) bool {
	kind, linked := strings.CutPrefix(request.GetKind(), linkedPrefix)
	if linked = linked && kind != cancelKind; linked {
		request.Kind = kind
	}
	return linked
}

// authorizeLink names the child of a linked spawn, and checks that its parent may watch and stop it. Otherwise the parent would be told
// that a living child has ended, or wait for one that never does.
func (n *Node) authorizeLink(from *endpoint.Endpoint, request *remote.ActorPidRequest) error {
	request.Name = protoactor.NextID(n.system)
	for _, message := range []string{watchType, "actor.Stop"} {
		access := Access{Peer: from.Address(), Target: activatorID + "/" + spawnedPrefix + request.Name, Message: message}
		if err := n.authorize(access); err != nil {
			return err
		}
	}
	return nil
}

// sessionEnded tells the activator to stop the actors that are linked to the session.
type sessionEnded struct{ with *endpoint.Endpoint }

func (n *Node) endLinks(e *endpoint.Endpoint) {
	if activator, alive := n.system.ProcessRegistry.GetLocal(activatorID); alive {
		activator.SendUserMessage(n.activator, &sessionEnded{e})
	}
}

// linkedChildren are the activator's children by the session that they are linked to.
type linkedChildren map[*endpoint.Endpoint]map[*spawnedChild]struct{}

func (l linkedChildren) add(child *spawnedChild) {
	if child.link == nil {
		return
	}
	if l[child.link] == nil {
		l[child.link] = make(map[*spawnedChild]struct{})
	}
	l[child.link][child] = struct{}{}
}

func (l linkedChildren) remove(child *spawnedChild) {
	if delete(l[child.link], child); len(l[child.link]) == 0 {
		delete(l, child.link)
	}
}
