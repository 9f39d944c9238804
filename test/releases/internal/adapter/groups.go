package adapter

import (
	"context"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/group"
)

// This file may use the API of v0.4.0.

func init() {
	groups.kind = memberKind
	groups.start = startMember
}

func memberKind(props *actor.Props) *actor.Props {
	return group.NewStore(actors.PoolConfig{Limit: 1 << 20}).Kind(props)
}

func startMember(ctx context.Context, owner *actors.Node, address, kind string) (*actor.PID, error) {
	g, err := group.Start(owner, group.Config{Kind: kind, Addresses: []string{address}})
	if err != nil {
		return nil, err
	}
	if err := g.Wait(ctx, 1); err != nil {
		return nil, err
	}
	return g.Members()[0].PID, nil
}
