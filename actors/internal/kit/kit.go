// Package kit declares what package actorstest needs from a node, and applications do not.
package kit

import "github.com/asynkron/protoactor-go/actor"

// Node is the test kit's view of a node.
type Node interface {
	// KeepMemory keeps Shutdown from unmapping the memory from Alloc. The function that it returns does so instead, if Shutdown would have.
	KeepMemory() (unmap func() error)
	// DeliverEarly is called in Config.Setup. It has the node deliver the messages of the sessions that it opens itself from now on.
	DeliverEarly()
}

// Of returns the view of a system's node. Package actors sets it when it is initialized, since any exported way there would be public.
var Of func(system *actor.ActorSystem) Node
