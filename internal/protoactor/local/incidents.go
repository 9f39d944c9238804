package local

import "github.com/asynkron/protoactor-go/actor"

// Recorder is told of the incidents of actors with hooks, in the actor's goroutine.
type Recorder interface {
	// Panicked is called while the panic is being recovered.
	Panicked(system *actor.ActorSystem, id string, value any)
	// Shed is called when the actor refuses a request.
	Shed(system *actor.ActorSystem, id string)
	// Left is called for each one-way message of a peer that the actor has left in its mailbox when it stopped, and for each
	// local one that was cut off. peer is then the node's own address.
	Left(system *actor.ActorSystem, id, peer string)
	// OriginsOf returns those of the messages that peers have sent to an actor, or nil.
	OriginsOf(system *actor.ActorSystem, id string, p *actor.ActorProcess) Origins
}

// Incidents is set by package actors when it is initialized.
var Incidents Recorder = unrecorded{}

type unrecorded struct{}

func (unrecorded) Panicked(*actor.ActorSystem, string, any) {}
func (unrecorded) Shed(*actor.ActorSystem, string)          {}
func (unrecorded) Left(*actor.ActorSystem, string, string)  {}

func (unrecorded) OriginsOf(*actor.ActorSystem, string, *actor.ActorProcess) Origins { return nil }
