package actors

import (
	"slices"
	"strings"
	"sync"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/endpoint"
	"railyard/internal/hostapi"
)

// This file stops the actors that were spawned for peers, once they have processed the messages that have arrived for them.

// spawnedActors are the actors that were spawned for peers, and have yet to stop.
type spawnedActors struct {
	node    *Node
	ids     []string
	stopped sync.Map // ids; the activator adds them, after their Stopped handlers have run
	// undecoded has, by id, the messages that would land behind a pill. Later ones are not waited for. A poisoned actor has no entry.
	undecoded map[string][]undecodedMessages
}

// undecodedMessages are the large messages of one peer that are on their way into one mailbox.
type undecodedMessages struct {
	from   *endpoint.Endpoint
	target string // the spawned actor, or one of its descendants, such as a group's member
	newest uint64
}

// poison poisons each actor for which no message waits to be decoded. The method remaining poisons the others when theirs are delivered.
func (s *spawnedActors) poison() {
	s.undecoded = make(map[string][]undecodedMessages)
	for _, e := range s.node.manager().Endpoints() {
		for target, newest := range hostapi.Of(e).DecodeQueues() {
			for id := target; strings.Contains(id, "/"); id = id[:strings.LastIndex(id, "/")] { // a child's id begins with its parent's
				s.undecoded[id] = append(s.undecoded[id], undecodedMessages{e, target, newest})
			}
		}
	}
	for _, id := range s.ids {
		if s.undecoded[id] == nil {
			s.poisonOne(id)
		}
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
		messages += hostapi.Of(u.from).Decoding(u.target, u.newest)
	}
	if messages == 0 && s.undecoded[id] != nil {
		s.poisonOne(id)
	}
	return messages
}

func (s *spawnedActors) remaining() (work, actors int) {
	s.ids = slices.DeleteFunc(s.ids, func(id string) bool {
		if _, stopped := s.stopped.Load(id); stopped {
			return true
		}
		work += 1 + s.awaitDecoding(id) + s.node.inlets.Pending(id)
		return false
	})
	return work, len(s.ids)
}
