package main

import (
	"context"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"railyard/actors/topic"
)

var loads = topic.New[*wrapperspb.BytesValue]("loads")

func init() { starts["typed"] = startTyped } // the rest also builds against releases without package topic

func startTyped(addresses []string) (broker, error) {
	node, _, err := join(addresses)
	return broker{
		subscribe: func(key string, handle func([]byte)) error {
			return loads.Subscribe(context.Background(), node, key, node.ActorSystem().Root.Spawn(actor.PropsFromFunc(receiver(handle))))
		},
		publish: func(key string, payload []byte) error {
			return loads.Publish(context.Background(), node, key, wrapperspb.Bytes(payload))
		},
	}, err
}
