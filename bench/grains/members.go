package main

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"railyard/actors"
	"railyard/actors/grain"
	"railyard/actors/membership"
	"railyard/bench/internal/fixed"
	"railyard/discovery"
	"railyard/rail"
)

const kind = "echo"

var (
	quiet   = actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger { return slog.New(slog.DiscardHandler) })
	request = wrapperspb.Bytes(make([]byte, 200))
)

// caller calls the grain with that identity, with a timeout of 5 s.
type caller func(identity string) error

// start starts one member of the cluster with those addresses.
func start(addresses []string, i int) (*cluster.Cluster, caller, error) {
	echoes := cluster.NewKind(kind, actor.PropsFromFunc(func(c actor.Context) {
		if m, ok := c.Message().(*wrapperspb.BytesValue); ok {
			c.Respond(m)
		}
	}))
	if *contender == "proto" {
		return startOnRemote(addresses, i, echoes)
	}
	return startOnRails(addresses, i, cluster.WithKinds(echoes))
}

func startOnRails(addresses []string, i int, kinds cluster.ConfigOption) (*cluster.Cluster, caller, error) {
	rails := []rail.Binding{rail.TCP(addresses[i]), rail.TCP(fmt.Sprintf("127.0.1.%d:0", i+1))}
	node, err := actors.Start(actors.NewSystem(quiet), actors.Config{Rails: rails})
	if err != nil {
		return nil, nil, err
	}
	provider, err := membership.New(node, membership.Config{Seeds: discovery.Static(addresses[0]), Quorum: 2})
	if err != nil {
		return nil, nil, err
	}
	c := cluster.New(node.ActorSystem(), cluster.Configure("echoes", provider, grain.Lookup(node), actors.ClusterRemote(node), kinds))
	c.StartMember()
	return c, func(identity string) error {
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		defer cancel()
		_, err := grain.Ask[*wrapperspb.BytesValue](ctx, node, c, identity, kind, request)
		return err
	}, nil
}

func startOnRemote(addresses []string, i int, echoes *cluster.Kind) (*cluster.Cluster, caller, error) {
	c, err := fixed.Start(actor.NewActorSystem(quiet), addresses, i, echoes)
	return c, func(identity string) error {
		_, err := c.Request(identity, kind, request)
		return err
	}, err
}
