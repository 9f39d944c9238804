package protoactor

import (
	"maps"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
)

// This file ends the parts of an actor system, for the test kit.

// Actors returns the system's actors by id.
func Actors(system *actor.ActorSystem) map[string]*actor.ActorProcess {
	all := make(map[string]*actor.ActorProcess)
	for _, table := range system.ProcessRegistry.LocalPIDs.LocalPIDs {
		table.IterCb(func(id string, p any) {
			if a, ok := p.(*actor.ActorProcess); ok {
				all[id] = a
			}
		})
	}
	return all
}

// StopActors tells every actor of the system to stop, and returns. It calls then once all have run their Stopped handlers, including
// those that were spawned meanwhile. It gives up on a spawn after spawnWait, since one that has panicked never ends.
func StopActors(system *actor.ActorSystem, then func()) { stopActors(system, time.Now(), then) }

const spawnWait = time.Minute

func stopActors(system *actor.ActorSystem, began time.Time, then func()) {
	actors := Actors(system)
	if len(actors) == 0 {
		then()
		return
	}
	maps.DeleteFunc(actors, func(_ string, p *actor.ActorProcess) bool { return MailboxOf(p).Spawning() })
	if len(actors) == 0 {
		if time.Since(began) < spawnWait {
			time.AfterFunc(10*time.Millisecond, func() { stopActors(system, began, then) })
		}
		return
	}
	w := &lastTerminated{then: func() {
		for _, p := range Actors(system) {
			if Stopping(p) { // it waits for its children, and would answer each further Watch at once
				time.AfterFunc(10*time.Millisecond, func() { StopActors(system, then) })
				return
			}
		}
		StopActors(system, then)
	}}
	w.left.Store(int64(len(actors)))
	watcher := BoundPID(system, "railyard-stopper", w)
	for _, p := range actors { // all first: an actor that is already stopping answers a Watch at once
		p.SendSystemMessage(nil, &actor.Watch{Watcher: watcher})
	}
	for id, p := range actors {
		p.Stop(system.NewLocalPID(id))
	}
}

// lastTerminated is a watcher that calls then after a number of Terminated messages.
type lastTerminated struct {
	left atomic.Int64
	then func()
}

func (w *lastTerminated) SendSystemMessage(*actor.PID, any) {
	if w.left.Add(-1) == 0 {
		w.then()
	}
}

func (*lastTerminated) SendUserMessage(*actor.PID, any) {}
func (*lastTerminated) Stop(*actor.PID)                 {}
