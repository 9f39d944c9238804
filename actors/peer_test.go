package actors

import (
	"runtime"
	"slices"
	"testing"
	"time"
	"weak"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"railyard/endpoint"
	"railyard/rail"
)

// Neither the node nor a PID that the application keeps holds on to a peer that has left. test/lab/chaos also kills peers.
func TestDepartedPeersAreCollected(t *testing.T) {
	const peers = 5
	server, senders := node(t), make(chan *actor.PID, peers)
	greeter := server.sys.Root.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
		if m, ok := ctx.Message().(*wrapperspb.StringValue); ok {
			ctx.Watch(ctx.Sender())
			ctx.RequestFuture(ctx.Sender(), m, time.Millisecond) // it times out
			senders <- ctx.Sender()
		}
	}))
	var clients []testNode
	var ended []weak.Pointer[endpoint.Endpoint]
	for range peers {
		client := node(t)
		self, got := client.inbox(t, "inbox")
		client.sys.Root.RequestWithCustomSender(server.at(greeter.Id), text("hello"), self)
		next(t, got, "the greeter's request")
		e, err := server.Connect(testContext(t), client.Address())
		require.NoError(t, err)
		clients, ended = append(clients, client), append(ended, weak.Make(e))
	}
	for _, client := range clients {
		require.NoError(t, client.Shutdown(testContext(t)))
	}
	require.Eventually(t, func() bool {
		runtime.GC()
		for _, client := range clients {
			_, cached := server.senders.Get(client.Address() + "/inbox")
			if _, known := server.peers.Load(client.Address()); known || cached {
				return false
			}
		}
		return !slices.ContainsFunc(ended, func(e weak.Pointer[endpoint.Endpoint]) bool { return e.Value() != nil })
	}, patience, 50*time.Millisecond)

	kept := <-senders
	_, got := node(t, func(c *Config) { c.Rails = []rail.Binding{rail.TCP(kept.Address)} }).inbox(t, "inbox")
	server.sys.Root.Send(kept, text("again"))
	require.Equal(t, "again", textOf(t, next(t, got, "a message by the old PID").message))
}

func TestOnlyTheLatestLostPeersAreReported(t *testing.T) {
	lost := lostPeers{"oldest": time.Now().Add(-time.Minute)}
	for i := range maxLost {
		lost.note(string(rune('A'+i)), rail.ErrStopped)
	}
	require.Len(t, lost.recent(), 512)
	require.NotContains(t, lost.recent(), "oldest")
}
