package mistakes

import (
	"context"
	"fmt"
	"math"
	"slices"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/router"
	"github.com/stretchr/testify/require"

	"railyard/actors"
)

// Both nodes know these.
type (
	subscribe struct{ Who *actor.PID }
	score     struct{ Points float64 }
)

// floodSize is how often a mistake is repeated, to show that its lines are bounded.
const floodSize = 2000

// quiet are the mistakes that cause no error, or one only at another node.
var quiet = []mistake{
	{"Two actors call each other inside Receive", func(p *pair) {
		_, err := p.client.System.Root.SpawnNamed(handling(func(actor.Context) { callBoard(p) }), "player")
		require.NoError(p.t, err)
		p.serve("board", func(actor.Context) { _, _ = p.server.Ask(p.within(time.Minute), p.client.PID("player"), hello) })
		p.client.System.Root.Send(p.client.PID("player"), hello)
		time.Sleep(3 * time.Second)
		p.logs(p.clientLog, "in", "to")
	}},
	{"The sender of a call is kept as a subscriber", func(p *pair) {
		p.serve("board", publishToSender)
		require.NoError(p.t, p.call("board", hello))
		time.Sleep(time.Second)
		p.logs(p.serverLog, "type")
	}},
	{"AskAsync is followed by a deferred cancel", func(p *pair) {
		answers := make(chan error, 1)
		self := p.client.System.Root.Spawn(actor.PropsFromFunc(func(c actor.Context) {
			if answer, ok := c.Message().(*actors.Answer); ok {
				answers <- answer.Err
			}
		}))
		ctx, cancel := context.WithCancel(p.soon())
		require.NoError(p.t, p.client.AskAsync(ctx, p.server.PID("store"), hello, self, nil))
		cancel()
		p.got(<-answers)
	}},
	{"Respond is called from a goroutine", func(p *pair) {
		contexts := make(chan actor.Context, 1)
		p.serve("board", func(c actor.Context) { contexts <- c })
		p.got(p.call("board", hello))
		synctest.Wait()
		(<-contexts).Respond(score{})
		p.logs(p.serverLog, "type")
	}},
	{"Send is used where a reply is wanted", func(p *pair) {
		p.send("store", hello, floodSize)
		p.logs(p.serverLog, "type")
	}},
	{"The reply is a slice of a registered type", func(p *pair) {
		p.serve("board", func(c actor.Context) { c.Respond([]score{{1}}) })
		p.got(p.call("board", hello))
	}},
	{"A subscriber that was spawned before Start hands out its PID", func(p *pair) {
		_, err := p.server.System.Root.SpawnNamed(actor.PropsFromFunc(func(c actor.Context) {
			if m, ok := c.Message().(subscribe); ok {
				c.Send(m.Who, score{})
			}
		}), "board")
		require.NoError(p.t, err)
		for i := range floodSize {
			early := actor.NewPID("nonhost", fmt.Sprintf("player\x1b[2J%d", i))
			require.NoError(p.t, p.client.Send(p.soon(), p.server.PID("board"), subscribe{early}))
		}
		time.Sleep(time.Second)
		p.logs(p.serverLog, "type", "actor")
	}},
	{"Shutdown gets the signal's context", func(p *pair) { p.shutDownDuringACall(p.within(0)) }},
	{"A handler takes longer than Shutdown waits", func(p *pair) { p.shutDownDuringACall(p.within(time.Minute)) }},
	{"None: a broadcast gets several replies, a reply is late, and a handler responds with nil to Send", func(p *pair) {
		echo := actor.WithFunc(func(c actor.Context) {
			if _, ok := c.Message().([]byte); ok {
				c.Respond(hello)
			}
		})
		all, err := p.server.System.Root.SpawnNamed(router.NewBroadcastPool(3, echo), "all")
		require.NoError(p.t, err)
		require.NoError(p.t, p.call("all", hello))
		require.NoError(p.t, errorOf(p.server.Ask(p.soon(), all, hello)))
		p.serve("late", func(c actor.Context) {
			time.Sleep(3 * time.Second)
			c.Respond(hello)
		})
		require.Error(p.t, p.call("late", hello))
		require.Error(p.t, errorOf(p.server.Ask(p.soon(), p.server.PID("late"), hello)))
		p.serve("sink", func(c actor.Context) { c.Respond(nil) })
		p.send("sink", hello, 1)
		time.Sleep(5 * time.Second)
		require.NoError(p.t, p.server.Shutdown(p.soon()))
		require.Empty(p.t, slices.Concat(p.serverLog.All(), p.clientLog.All()))
	}},
}

func callBoard(p *pair) { _, _ = p.client.Ask(p.soon(), p.server.PID("board"), hello) }

func publishToSender(c actor.Context) {
	subscriber := c.Sender()
	c.Respond(hello)
	for range floodSize {
		c.Send(subscriber, score{})
	}
}

func (p *pair) shutDownDuringACall(ctx context.Context) {
	p.serve("board", p.hang)
	result := make(chan error)
	go func() { result <- errorOf(p.client.Ask(p.within(time.Hour), p.server.PID("board"), hello)) }()
	time.Sleep(time.Second)
	_ = p.server.Shutdown(ctx) // whether its goodbyes have left in time is a race
	require.Error(p.t, <-result)
	p.logs(p.serverLog.FilterMessageSnippet("Shutdown"), "count", "reason")
}

// further are more everyday mistakes.
var further = []mistake{
	{"A handler sends its reply to itself", func(p *pair) {
		p.serve("board", func(c actor.Context) { c.Send(c.Self(), score{}) })
		p.got(p.call("board", hello))
		p.logs(p.serverLog)
	}},
	{"An actor is spawned without its name", func(p *pair) {
		p.server.System.Root.Spawn(handling(func(c actor.Context) { c.Respond(hello) }))
		p.got(p.call("board", hello))
	}},
	{"A one-way message has the actor's name in the wrong case", func(p *pair) {
		p.send("Store", hello, 1)
		p.logs(p.serverLog, "actor")
	}},
	{"A handler expects a pointer, and gets a value", func(p *pair) {
		_, err := p.server.System.Root.SpawnNamed(actor.PropsFromFunc(func(c actor.Context) {
			if _, ok := c.Message().(*score); ok {
				c.Respond(hello)
			}
		}), "board")
		require.NoError(p.t, err)
		p.got(p.call("board", score{}))
		p.logs(p.serverLog)
	}},
	{"A message has a NaN", func(p *pair) { p.got(p.call("store", score{math.NaN()})) }},
	{"A call follows the node's own Shutdown", func(p *pair) {
		require.NoError(p.t, p.client.Shutdown(p.soon()))
		p.got(p.call("store", hello))
	}},
	{"An actor calls itself", func(p *pair) {
		p.serve("board", func(c actor.Context) {
			if c.Sender() == nil {
				_, _ = p.server.Ask(p.soon(), c.Self(), hello)
			}
		})
		p.send("board", hello, 1)
		time.Sleep(2 * time.Second)
		p.logs(p.serverLog, "to")
	}},
	{"The sender of a local call is kept as a subscriber", func(p *pair) {
		p.serve("board", publishToSender)
		require.NoError(p.t, errorOf(p.server.Ask(p.soon(), p.server.PID("board"), hello)))
		time.Sleep(time.Second)
		p.logs(p.serverLog, "type")
	}},
}
