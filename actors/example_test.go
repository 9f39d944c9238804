package actors_test

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"railyard/actors"
	"railyard/rail"
	"railyard/rma"
)

// Two nodes, here in one process and over loopback: one owns a buffer and an actor that hands out
// its key, the other asks for the key and puts data into the buffer.
func Example() {
	ctx, done := context.WithTimeout(context.Background(), 20*time.Second)
	defer done()
	system, landed := quietSystem(), make(chan string, 1)
	props := actor.PropsFromProducer(func() actor.Actor { return &keeper{landed: landed} })
	if _, err := system.Root.SpawnNamed(props, "keeper"); err != nil { // before Start, since messages can arrive at once
		fmt.Println(err)
		return
	}
	owner, err := start(system)
	if err != nil {
		fmt.Println(err)
		return
	}
	defer stop(ctx, owner)
	writer, err := start(quietSystem())
	if err != nil {
		fmt.Println(err)
		return
	}
	defer stop(ctx, writer)

	if err := write(ctx, writer, actor.NewPID(owner.node.Address(), "keeper"), "hello, memory"); err != nil {
		fmt.Println(err)
		return
	}
	fmt.Println(<-landed)
	// Output: hello, memory
}

// keeper owns the region.
type keeper struct {
	region *rma.Region
	landed chan<- string
}

func (k *keeper) Receive(c actor.Context) {
	switch m := c.Message().(type) {
	case *wrapperspb.StringValue: // "key, please"
		var err error
		if k.region, err = actors.NodeOf(c).Register(make([]byte, 4096), rma.RemoteWrite); err != nil {
			c.Logger().Error(err.Error())
			return
		}
		key, err := k.region.Key().MarshalBinary()
		if err != nil {
			c.Logger().Error(err.Error())
			return
		}
		c.Respond(wrapperspb.Bytes(key))
	case *wrapperspb.UInt32Value: // so many bytes are there
		k.landed <- string(k.region.Bytes()[:m.GetValue()])
	}
}

// write asks the keeper for its key, and puts text into the keeper's region.
func write(ctx context.Context, from host, keeper *actor.PID, text string) error {
	answer, err := from.system.Root.RequestFuture(keeper, wrapperspb.String("key, please"), 10*time.Second).Result()
	if err != nil {
		return err
	}
	var key rma.Key
	if err := key.UnmarshalBinary(answer.(*wrapperspb.BytesValue).GetValue()); err != nil {
		return err
	}
	peer, err := from.node.Connect(ctx, keeper.Address)
	if err != nil {
		return err
	}
	return peer.Put(ctx, key, 0, []byte(text), rma.Notify(keeper, wrapperspb.UInt32(uint32(len(text)))))
}

// host is an actor system on the network.
type host struct {
	system *actor.ActorSystem
	node   *actors.Node
}

func quietSystem() *actor.ActorSystem {
	return actor.NewActorSystem(actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger {
		return slog.New(slog.NewTextHandler(io.Discard, nil))
	}))
}

func start(system *actor.ActorSystem) (host, error) {
	node, err := actors.Start(system, actors.Config{
		Rails:  []rail.Binding{rail.TCP("127.0.0.1:0"), rail.TCP("127.0.0.1:0")},
		Secret: []byte("the same on every node of the example"),
	})
	return host{system, node}, err
}

func stop(ctx context.Context, h host) {
	if err := h.node.Shutdown(ctx); err != nil {
		fmt.Println(err)
	}
	h.system.Shutdown()
}
