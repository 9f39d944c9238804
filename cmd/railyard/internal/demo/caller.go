package demo

import (
	"context"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/internal/support/clock"
	"railyard/internal/support/load"
)

const (
	echoName  = "stall-echo"
	callEvery = 5 * time.Millisecond
)

// caller makes one call after another to the other half, to show how long a cut stalls a call.
type caller struct {
	gaps    load.Gaps
	cancel  context.CancelFunc
	running sync.WaitGroup
}

func echo(c actor.Context) {
	if m, ok := c.Message().([]byte); ok {
		c.Respond(m)
	}
}

// start calls until stop, or until a call fails.
func (c *caller) start(node *actors.Node, address string, failed func(error)) {
	ctx, cancel := context.WithCancel(context.Background())
	c.cancel = cancel
	c.running.Go(func() {
		to := actor.NewPID(address, echoName)
		for ; ctx.Err() == nil; time.Sleep(callEvery) {
			c.gaps.Wait("call", clock.Now())
			_, err := node.Ask(ctx, to, []byte("hello"))
			c.gaps.Progress("call", clock.Now())
			if err != nil && ctx.Err() == nil {
				failed(err)
				return
			}
		}
	})
}

func (c *caller) stop() {
	c.cancel()
	c.running.Wait()
}
