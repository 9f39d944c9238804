package main

import (
	"context"
	"log"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"

	"railyard/actors"
)

const settlerKind = "settler"

// settlers is the kind of the singleton that credits the transfers whose front has failed after the debit.
func settlers(db store) *cluster.Kind {
	return cluster.NewKind(settlerKind, actor.PropsFromFunc(func(c actor.Context) {
		if _, ok := c.Message().(*cluster.ClusterInit); !ok {
			return
		}
		w := wallet{node: actors.NodeOf(c), cluster: cluster.GetCluster(c.ActorSystem())}
		actors.Await(c, func(ctx context.Context) (struct{}, error) { // ctx ends when the grain stops or moves
			for {
				select {
				case <-ctx.Done():
					return struct{}{}, nil
				case <-time.After(time.Second):
				}
				if err := settle(ctx, db, w); err != nil && ctx.Err() == nil {
					log.Printf("settling: %v", err)
				}
			}
		}, func(struct{}, error) {})
	}))
}

// settle credits a batch of open transfers, and returns the last error. It does no harm if a front is crediting the same ones.
func settle(ctx context.Context, db store, w wallet) error {
	open, err := db.uncredited(ctx)
	for _, t := range open {
		if _, failed := w.ask(ctx, t.To, credit(t)); failed != nil {
			err = failed
		}
	}
	return err
}
