package protoactor

import (
	"unsafe"

	"github.com/asynkron/protoactor-go/actor"
)

// Producer returns the function that makes the actor. It is nil for a router's group.
func Producer(props *actor.Props) actor.ProducerWithActorSystem {
	return *probed().context.producer.of(unsafe.Pointer(props))
}

// Spawner returns the function that spawns the actor.
func Spawner(props *actor.Props) actor.SpawnFunc {
	if spawn := *probed().context.spawner.of(unsafe.Pointer(props)); spawn != nil {
		return spawn
	}
	return actor.DefaultSpawner
}
