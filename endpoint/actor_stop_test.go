package endpoint

import (
	"fmt"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"

	"railyard/internal/protoactor"
	"railyard/rail"
)

// loggedDeadLetters returns the first dead letters from now on that protoactor would log.
func loggedDeadLetters(system *actor.ActorSystem) <-chan string {
	letters := make(chan string, 16)
	system.EventStream.Subscribe(func(event any) {
		if dead, ok := event.(*actor.DeadLetterEvent); ok {
			if _, ignored := dead.Message.(actor.IgnoreDeadLetterLogging); !ignored {
				select {
				case letters <- fmt.Sprintf("%T to %s", dead.Message, dead.PID.GetId()):
				default:
				}
			}
		}
	})
	return letters
}

func requireNone(t *testing.T, letters <-chan string) {
	t.Helper()
	pass(time.Second)
	if len(letters) > 0 {
		t.Fatal("dead letter:", <-letters)
	}
}

// A parent stops each child whose end it has not yet heard of. Watchers hear of it first, so one of them can open that gap.
func TestStoppingAParentWhileItsChildEndsIsNoDeadLetter(t *testing.T) {
	for level, name := range []string{"endpoint", "rail", "transport"} {
		t.Run(name, func(t *testing.T) {
			virtually(t, func(t *testing.T) {
				transports := make(chan actor.Context, 16)
				bd := virtualBed(t, bedSpec{rails: 1, a: func(c *Config) {
					c.TransportProps = func(p *actor.Props) *actor.Props {
						return p.Configure(actor.WithOnInit(func(ctx actor.Context) { transports <- ctx }))
					}
				}})
				system, transport := bd.a.system, <-transports
				chain := []*actor.PID{bd.a.node, bd.ab.pid, transport.Parent(), transport.Self()}
				parent, child := chain[level], chain[level+1]
				letters := loggedDeadLetters(system)
				process, _ := system.ProcessRegistry.Get(child)
				process.SendSystemMessage(child, &actor.Watch{Watcher: protoactor.BoundPID(system, "gap", protoactor.Func(func(any) {
					system.Root.Stop(parent)
					time.Sleep(time.Millisecond) // in virtual time, so the parent has run by then
				}))})
				system.Root.Stop(child)
				requireNone(t, letters)
				_, alive := system.ProcessRegistry.Get(parent)
				require.False(t, alive, "the parent has stopped")
			})
		})
	}
}

func TestWatchingAnEndpointThatHasEndedIsNoDeadLetter(t *testing.T) {
	virtually(t, func(t *testing.T) {
		bd := virtualBed(t, bedSpec{})
		root, letters := bd.a.system.Root, loggedDeadLetters(bd.a.system)
		require.NoError(t, root.StopFuture(bd.ab.pid).Wait())
		root.Send(bd.a.watcher, &rail.WatchDevices{PID: bd.ab.pid})
		require.NoError(t, root.StopFuture(bd.ab.pid).Wait(), "a late watcher still hears of the end")
		requireNone(t, letters)
	})
}
