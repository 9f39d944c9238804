package main

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"railyard/actors"
	"railyard/group"
	"railyard/rma"
)

// The model has 47 MiB in three layers.
var layerSizes = []int{32 << 20, 12 << 20, 3 << 20}

type (
	// publish comes with the weights of a step.
	publish struct{ Step int }
	// compute asks for a gradient, which here is a checksum of the weights, so that the trainer can verify it.
	compute  struct{ Step int }
	gradient struct{ Sum uint32 }
)

var (
	messageTypes = map[string]any{"publish": publish{}, "compute": compute{}, "gradient": gradient{}}
	errWrong     = errors.New("a worker has computed with the wrong weights")
)

func gradientOf(rank int, layers [][]byte) gradient {
	sum := uint32(rank)
	for _, layer := range layers {
		sum = crc32.Update(sum, crc32.IEEETable, layer)
	}
	return gradient{sum}
}

// workerKind has room for two versions: the one in use, and the one that arrives.
func workerKind() *actor.Props {
	return group.NewStore(actors.PoolConfig{Limit: 2 * 47 << 20}).Kind(actor.PropsFromProducer(func() actor.Actor { return new(worker) }))
}

type worker struct {
	rank, step int
	layers     [][]byte
}

// Receive implements actor.Actor.
func (w *worker) Receive(c actor.Context) {
	switch m := c.Message().(type) {
	case group.Joined:
		w.rank = m.Rank
	case *group.Version:
		w.step, w.layers = m.Message.(publish).Step, m.Data
	case compute:
		if m.Step < 0 {
			panic("a negative step")
		} else if m.Step != w.step {
			c.Respond(fmt.Errorf("the weights are those of step %d", w.step))
		} else {
			c.Respond(gradientOf(w.rank, w.layers))
		}
	}
}

type trainer struct {
	workers *group.Group
	layers  [][]byte
	refs    []rma.Ref
}

func newTrainer(node *actors.Node, addresses []string, onEvent func(group.Event)) (t *trainer, err error) {
	t = new(trainer)
	for _, size := range layerSizes {
		region, err := node.Register(make([]byte, size), rma.RemoteRead)
		if err != nil {
			return nil, err
		}
		t.layers, t.refs = append(t.layers, region.Bytes()), append(t.refs, node.Ref(region))
	}
	t.workers, err = group.Start(node, group.Config{Kind: "worker", Addresses: addresses, OnEvent: onEvent})
	return t, err
}

// train runs one step, and returns how many workers have contributed. The group restarts the others, which then get the current weights.
func (t *trainer) train(ctx context.Context, step int) (contributed int, err error) {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	for i, layer := range t.layers { // in place: no worker reads this memory after a broadcast has returned
		_, _ = rand.NewChaCha8([32]byte{byte(step), byte(step >> 8), byte(i)}).Read(layer) // it never fails
	}
	var failed group.Errors
	if err := t.workers.Broadcast(ctx, publish{step}, t.refs...); err != nil && !errors.As(err, &failed) {
		return 0, err
	}
	results, _ := group.AskAll[gradient](ctx, t.workers, compute{step}) // each result has its own error
	for rank, result := range results {
		if result.Err != nil {
			continue
		}
		if result.Reply != gradientOf(rank, t.layers) {
			return 0, fmt.Errorf("step %d, rank %d: %w", step, rank, errWrong)
		}
		contributed++
	}
	return contributed, nil
}
