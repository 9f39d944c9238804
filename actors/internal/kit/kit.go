// Package kit declares what package actorstest needs from a node, and applications do not.
package kit

import "github.com/asynkron/protoactor-go/actor"

// KeepMemory keeps the Shutdown of the system's node from unmapping the memory from Alloc. The function that it returns does so instead,
// if Shutdown would have. Package actors sets it when it is initialized, since any exported way there would be public.
var KeepMemory func(system *actor.ActorSystem) (unmap func() error)

// DeliverEarly is called in Config.Setup. It has the system's node deliver the messages of the sessions that it opens itself from now on.
// Package actors sets it too.
var DeliverEarly func(system *actor.ActorSystem)
