package actors

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors/internal/spawn"
	"railyard/endpoint"
)

// This file stops the actors that were spawned for peers, once they have processed the messages that have arrived for them.

// spawnedActors are the actors that were spawned for peers, and have yet to stop.
type spawnedActors struct {
	node *Node
	ids  []string
	// stuck is set if the activator may be waiting in Shutdown. It is then among the ids, and does not notice that a child has stopped.
	stuck bool
	// undecoded has, by id, the messages that would land behind a pill. Later ones are not waited for. A poisoned actor has no entry.
	undecoded map[string][]undecodedMessages
}

// undecodedMessages are the large messages of one peer that are on their way into one mailbox.
type undecodedMessages struct {
	from   *endpoint.Endpoint
	target string // the spawned actor, or one of its descendants, such as a group's member
	newest uint64
}

// endSpawning waits until the activator has served the requests that have arrived, unless one of its producers or subscribers is the
// caller of Shutdown. If ctx has ended, a later step reports that.
func (s *stopper) endSpawning(ctx context.Context) *spawnedActors {
	n := s.node
	for ended := n.activator.End(); ; {
		select {
		case <-ended:
			return &spawnedActors{node: n, ids: n.activator.Children()}
		case <-ctx.Done():
			return &spawnedActors{node: n}
		case <-time.After(part(ctx, 4, callerStall) + time.Millisecond):
			if s.activators.Load() > 0 {
				go s.poisonLatecomers(ended, n.activator.Children())
				return &spawnedActors{node: n, ids: append(n.activator.Children(), spawn.ActivatorID), stuck: true}
			}
		}
	}
}

// poisonLatecomers poisons the actors that a stuck activator spawns after all.
func (s *stopper) poisonLatecomers(ended <-chan struct{}, earlier []string) {
	<-ended
	for _, id := range s.node.activator.Children() {
		if !slices.Contains(earlier, id) {
			s.node.inlets.PostUser(id, &actor.PoisonPill{})
		}
	}
}

func (s *spawnedActors) lives(id string) bool {
	if !s.stuck {
		return s.node.activator.Has(id)
	}
	_, registered := s.node.system.ProcessRegistry.GetLocal(id)
	return registered
}

// poison poisons each actor for which no message waits to be decoded. The method remaining poisons the others when theirs are delivered.
func (s *spawnedActors) poison() {
	s.undecoded = make(map[string][]undecodedMessages)
	for _, e := range s.node.manager().Endpoints() {
		for target, newest := range endpoint.PeerOf(e).DecodeQueues() {
			for id := target; strings.Contains(id, "/"); id = id[:strings.LastIndex(id, "/")] { // a child's id begins with its parent's
				s.undecoded[id] = append(s.undecoded[id], undecodedMessages{e, target, newest})
			}
		}
	}
	for _, id := range s.ids {
		if s.undecoded[id] == nil && id != spawn.ActivatorID { // which stops after its last child
			s.poisonOne(id)
		}
	}
}

// poisonRestAfter calls poisonRest when its result is called, or after the limit, so that an actor behind a decoder that hangs still stops.
// Until then, a session may confirm the message that it is decoding. The caller must not use s meanwhile.
func (s *spawnedActors) poisonRestAfter(limit time.Duration) (now func()) {
	once := sync.OnceFunc(s.poisonRest)
	timer := time.AfterFunc(limit, once)
	return func() {
		timer.Stop()
		once()
	}
}

// poisonRest poisons the actors whose messages were not decoded in time.
func (s *spawnedActors) poisonRest() {
	for _, id := range s.ids {
		if s.undecoded[id] != nil {
			s.poisonOne(id)
		}
	}
	s.undecoded = nil // the activator may outlive the endpoints
}

func (s *spawnedActors) poisonOne(id string) {
	delete(s.undecoded, id)
	s.node.inlets.PostUser(id, &actor.PoisonPill{})
}

// awaitDecoding returns how many messages an actor's pill still waits for. It poisons the actor after the last.
func (s *spawnedActors) awaitDecoding(id string) (messages int) {
	for _, u := range s.undecoded[id] {
		messages += endpoint.PeerOf(u.from).Decoding(u.target, u.newest)
	}
	if messages == 0 && s.undecoded[id] != nil {
		s.poisonOne(id)
	}
	return messages
}

func (s *spawnedActors) remaining() (work, actors int) {
	s.ids = slices.DeleteFunc(s.ids, func(id string) bool {
		if !s.lives(id) {
			return true
		}
		work += 1 + s.awaitDecoding(id) + s.node.inlets.Pending(id)
		return false
	})
	return work, len(s.ids)
}
