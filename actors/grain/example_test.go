package grain_test

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	"github.com/asynkron/protoactor-go/cluster/clusterproviders/test"
	"github.com/asynkron/protoactor-go/cluster/identitylookup/disthash"

	"railyard/actors"
	"railyard/actors/grain"
	"railyard/rail"
)

func ExampleAsk() {
	system := actor.NewActorSystem()
	node, err := actors.Start(system, actors.Config{Rails: []rail.Binding{rail.TCP("127.0.0.1:0")}})
	if err != nil {
		log.Fatal(err)
	}
	greeter := cluster.NewKind("greeter", actor.PropsFromFunc(func(ctx actor.Context) {
		if greeting, ok := ctx.Message().([]byte); ok {
			ctx.Respond(fmt.Appendf(nil, "%s from %s", greeting, cluster.GetClusterIdentity(ctx).Identity))
		}
	}))
	c := cluster.New(system, cluster.Configure("example", test.NewTestProvider(test.NewInMemAgent()), disthash.New(),
		actors.ClusterRemote(node), cluster.WithKinds(greeter)))
	c.StartMember()

	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	reply, err := grain.Ask[[]byte](ctx, node, c, "alice", "greeter", []byte("Hello"))
	fmt.Println(string(reply), err)

	c.Shutdown(false)
	fmt.Println(node.Shutdown(ctx))
	// Output:
	// Hello from alice <nil>
	// <nil>
}
