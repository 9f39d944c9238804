package actors

import (
	"fmt"
	"testing"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"
)

// entryOrder is a mailbox that reports which of a reply and a Terminated enter it, in order.
type entryOrder struct {
	actor.Mailbox
	entered chan<- string
}

func (b entryOrder) PostUserMessage(m any) {
	if _, reply := actor.UnwrapEnvelopeMessage(m).([]byte); reply {
		b.entered <- "reply"
	}
	b.Mailbox.PostUserMessage(m)
}

func (b entryOrder) PostSystemMessage(m any) {
	if _, ok := m.(*actor.Terminated); ok {
		b.entered <- "terminated"
	}
	b.Mailbox.PostSystemMessage(m)
}

// The replies wait for a window to grow, are kept, and are striped. A watcher that was spawned before its node has two ids.
func TestTerminatedFollowsTheLastReply(t *testing.T) {
	for _, early := range []bool{false, true} {
		t.Run(fmt.Sprint("spawned before Start: ", early), func(t *testing.T) {
			twoRails := func(c *Config) { *c = loopback(2) }
			system, server := quietSystem(), node(t, twoRails)
			var client testNode
			if !early {
				client = nodeIn(t, system, twoRails)
			}
			watchers, entered := make([]*actor.PID, 20), make([]chan string, 20)
			for i := range watchers {
				entered[i] = make(chan string, 2)
				watchers[i] = system.Root.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
					if worker, ok := ctx.Message().(*actor.PID); ok {
						ctx.Watch(worker)
						ctx.Request(worker, []byte{1})
					}
				}, actor.WithMailbox(func() actor.Mailbox { return entryOrder{actor.Unbounded()(), entered[i]} })))
			}
			if early {
				client = nodeIn(t, system, twoRails)
			}
			for _, watcher := range watchers {
				worker := server.ActorSystem().Root.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
					if _, ok := ctx.Message().([]byte); ok {
						ctx.Respond(make([]byte, 4<<20))
						ctx.Stop(ctx.Self())
					}
				}))
				client.ActorSystem().Root.Send(watcher, server.at(worker.Id))
			}
			for i := range watchers {
				require.Equal(t, "reply", next(t, entered[i], "the reply"), "watcher %d", i)
				require.Equal(t, "terminated", next(t, entered[i], "Terminated"))
			}
		})
	}
}
