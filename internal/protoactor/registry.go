package protoactor

import (
	"errors"
	"reflect"

	"github.com/asynkron/protoactor-go/actor"
)

type idSource = func(*actor.ProcessRegistryValue) string

var nextID, errNextID = findNextID()

func findNextID() (idSource, error) {
	registry := reflect.TypeFor[*actor.ProcessRegistryValue]()
	method, found := registry.MethodByName("NextID")
	if !found {
		method, found = registry.MethodByName("NextId")
	}
	if found {
		if next, ok := reflect.TypeAssert[idSource](method.Func); ok {
			return next, nil
		}
	}
	return nil, errors.New("the process registry has neither NextID nor NextId")
}

// NextID returns a process id that the system has not generated before.
func NextID(system *actor.ActorSystem) string { return nextID(system.ProcessRegistry) }

// Future is what *actor.Future (a struct in 2024) and actor.Future (an interface in 2026) have in common.
type Future interface {
	PID() *actor.PID
	Result() (any, error)
	Wait() error
}
