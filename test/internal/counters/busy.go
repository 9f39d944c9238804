//go:build unix

package counters

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
)

// job is a counter's message to itself.
type job struct{ caller *actor.PID }

// replyTo is a context that answers an earlier call.
type replyTo struct {
	actor.Context
	caller *actor.PID
}

// Respond implements actor.Context.
func (c replyTo) Respond(reply any) { c.Send(c.caller, reply) }

// answerLate serves a call in one of the ways that keep a grain busy.
func (g *counter) answerLate(c actor.Context) {
	save := func() { g.save(c, nil) }
	switch g.number % 4 {
	case 0:
		awaitStore(c, time.Second, save)
	case 1:
		awaitStore(c, 100*time.Millisecond, save)
	case 2:
		c.ReenterAfter(actor.NewFuture(c.ActorSystem(), 50*time.Millisecond), func(any, error) { save() })
	default:
		c.Send(c.Self(), job{c.Sender()})
	}
}

func awaitStore(c actor.Context, takes time.Duration, then func()) {
	actors.Await(c, func(context.Context) (bool, error) {
		time.Sleep(takes)
		return true, nil
	}, func(bool, error) { then() })
}

// request increments a counter as a generated client would.
func (a *App) request(identity string) (int, error) {
	reply, err := a.Cluster.Request(identity, kind, []byte("add"))
	if err != nil {
		return 0, err
	}
	value, ok := reply.([]byte)
	if !ok {
		return 0, fmt.Errorf("the counter has answered %v", reply)
	}
	return strconv.Atoi(string(value))
}
