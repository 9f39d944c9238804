package main

import (
	"errors"

	"github.com/asynkron/protoactor-go/actor"
)

// answer is the actor that testdata/caller calls. The request says what it does.
func answer(c actor.Context) {
	switch request, _ := c.Message().([]byte); string(request) {
	case "echo":
		c.Respond(request)
	case "error":
		c.Respond(errors.New("as requested"))
	case "forward":
		c.Forward(actor.NewPID(c.Sender().Address, "worker"))
	}
}
