package durable_test

import (
	"context"
	"fmt"
	"log"

	"railyard/actors"
	"railyard/actors/durable"
	"railyard/actors/membership"
	"railyard/discovery"
	"railyard/rail"
)

func ExampleKind_AskOnce() {
	type Cart struct{ Cents int }
	type Add struct {
		durable.For[Cart, Cart]
		Cents int
	}
	carts := durable.Define[Cart]("cart")
	carts.Handle(func(t *durable.Turn[Cart], m Add) (Cart, error) {
		t.State.Cents += m.Cents
		return t.State, nil
	})

	node, err := actors.Start(actors.NewSystem(), actors.Config{
		Rails: []rail.Binding{rail.TCP("127.0.0.1:0")},
		Setup: func(node *actors.Node) error {
			host := durable.Host{Store: durable.Memory(), Kinds: durable.Kinds{carts}}
			_, err := host.Join(node, "shop", membership.Config{Seeds: discovery.Static(node.Address()), Quorum: 1})
			return err
		},
	})
	if err != nil {
		log.Fatal(err)
	}
	ctx := context.Background()
	for _, key := range []string{"order-1", "order-1", "order-2"} {
		fmt.Println(carts.AskOnce(ctx, node, "alice", key, Add{Cents: 5}))
	}
	fmt.Println(node.Shutdown(ctx))
	// Output:
	// {5} <nil>
	// {5} <nil>
	// {10} <nil>
	// <nil>
}
