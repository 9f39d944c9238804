package main

import (
	"railyard/actors"
	"railyard/group"
	other "railyard/test/nodes/groups/other"
)

func init() {
	otherStore = func() store { return other.NewStore(actors.PoolConfig{Limit: poolLimit}) }
	own := translate
	translate = func(message any) (any, keeper) {
		switch m := message.(type) {
		case other.Joined:
			return group.Joined{Rank: m.Rank}, nil
		case *other.Version:
			return &group.Version{Number: m.Number, Message: m.Message, Data: m.Data}, m.Keep
		}
		return own(message)
	}
}
