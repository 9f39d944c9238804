package group_test

import (
	"context"
	"fmt"
	"log"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/group"
	"railyard/rail"
	"railyard/rma"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

// worker answers with its own byte of the current version.
type worker struct {
	rank int
	data []byte
}

func (w *worker) Receive(c actor.Context) {
	switch m := c.Message().(type) {
	case group.Joined:
		w.rank = m.Rank
	case *group.Version:
		w.data = m.Data[0]
	case []byte:
		c.Respond([]byte{w.data[w.rank]})
	}
}

func Example() {
	ctx, store := context.Background(), group.NewStore(actors.PoolConfig{Limit: 1 << 20})
	cfg := actors.Config{
		Rails: []rail.Binding{rail.TCP("127.0.0.1:0")},
		Kinds: map[string]*actor.Props{"worker": store.Kind(actor.PropsFromProducer(func() actor.Actor { return new(worker) }))},
	}
	home, other := must(actors.Start(actors.NewSystem(), cfg)), must(actors.Start(actors.NewSystem(), cfg))
	g := must(group.Start(home, group.Config{Kind: "worker", Addresses: []string{other.Address(), home.Address()}}))
	fmt.Println(g.Wait(ctx, 2))
	fmt.Println(g.Broadcast(ctx, nil, home.Ref(must(home.Register([]byte("ab"), rma.RemoteRead)))))
	for rank, result := range must(group.AskAll[[]byte](ctx, g, []byte("yours?"))) {
		fmt.Printf("%d has %s\n", rank, result.Reply)
	}
	fmt.Println(g.Stop(ctx), home.Shutdown(ctx), other.Shutdown(ctx))
	// Output:
	// <nil>
	// <nil>
	// 0 has a
	// 1 has b
	// <nil> <nil> <nil>
}
