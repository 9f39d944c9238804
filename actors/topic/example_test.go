package topic_test

import (
	"context"
	"fmt"
	"log"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"

	"railyard/actors"
	"railyard/actors/membership"
	"railyard/actors/topic"
	"railyard/discovery"
	"railyard/rail"
)

func ExampleTopic_Follow() {
	check := func(err error) {
		if err != nil {
			log.Fatal(err)
		}
	}
	ctx := context.Background()
	node, err := actors.Start(actors.NewSystem(), actors.Config{Rails: []rail.Binding{rail.TCP("127.0.0.1:0")}})
	check(err)
	_, err = membership.Join(node, "example", membership.Config{Seeds: discovery.Static(node.Address()), Quorum: 1},
		cluster.WithKinds(cluster.NewKind("idle", actor.PropsFromFunc(func(actor.Context) {}))))
	check(err)

	prices := topic.New[float64]("prices")
	gold, err := prices.Follow(ctx, node, "gold")
	check(err)
	check(prices.Publish(ctx, node, "gold", 71.5))
	for price, gap := range gold {
		fmt.Println(price, gap)
		break
	}
	fmt.Println(node.Shutdown(ctx))
	// Output:
	// 71.5 <nil>
	// <nil>
}
