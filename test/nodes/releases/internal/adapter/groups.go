package adapter

import (
	"context"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/group"
)

func memberKind(props *actor.Props) *actor.Props {
	return group.NewStore(actors.PoolConfig{Limit: 1 << 20}).Kind(props)
}

func (n node) StartMember(ctx context.Context, address, kind string) (*actor.PID, error) {
	g, err := group.Start(n.Node, group.Config{Kind: kind, Addresses: []string{address}})
	if err != nil {
		return nil, err
	}
	if err := g.Wait(ctx, 1); err != nil {
		return nil, err
	}
	return g.Members()[0].PID, nil
}
