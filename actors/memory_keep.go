package actors

import (
	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors/internal/kit"
)

func init() {
	kit.KeepMemory = func(system *actor.ActorSystem) func() error {
		return system.Extensions.Get(extensionID).(*Node).memory.keep()
	}
}

// keep defers the unmapping of close until release is called.
func (a *arena) keep() (release func() error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.kept = true
	return func() error {
		a.mu.Lock()
		due := a.due
		a.kept = false
		a.mu.Unlock()
		if !due {
			return nil
		}
		return a.close(true)
	}
}
