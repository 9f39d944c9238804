package protoactor

import (
	"reflect"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/router"
)

// routerTypes are the private types of package router. A type that could not be reached is nil.
type routerTypes struct {
	process        reflect.Type
	states, actors []reflect.Type
}

// probeRouters spawns a router without routees for each strategy, and for both kinds. They stay idle, and go with their system.
func probeRouters(system *actor.ActorSystem) (t routerTypes) {
	for _, props := range []*actor.Props{
		router.NewRoundRobinPool(0), router.NewRandomPool(0), router.NewBroadcastGroup(), router.NewConsistentHashGroup(),
	} {
		p, _ := system.ProcessRegistry.Get(system.Root.Spawn(props))
		t.process = reflect.TypeOf(p)
		var state, manager reflect.Type
		if field := routerState.in(p); field != nil {
			state = reflect.TypeOf(*(*router.State)(field))
		}
		if sender, _ := senderOf(p); sender != nil {
			manager = reflect.TypeOf((*sender).Actor())
		}
		t.states = append(t.states, state)
		t.actors = append(t.actors, manager)
	}
	return t
}

func findRouter(t routerTypes, f *finder) {
	routerActor.find(t.process, f)
	routerStopping.find(t.process, f)
	routerState.find(t.process, f)
	for _, state := range t.states {
		routerRoutees.find(state, f)
		routerSender.find(state, f)
	}
	for _, manager := range t.actors {
		routerStarted.find(manager, f)
	}
}

// find looks for the field in the struct that t points to, under whichever of its names that has.
func (f *routerField) find(t reflect.Type, by *finder) {
	name := f.names[0]
	for _, other := range f.names[1:] {
		if t == nil {
			break
		}
		if _, ok := t.Elem().FieldByName(other); ok {
			name = other
		}
	}
	by.field(t, name, func(t reflect.Type) bool { return t.Kind() == f.kind })
}
