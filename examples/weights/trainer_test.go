package main

import (
	"testing"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/group"
)

// The demo itself runs in test/compat, as a module outside the checkout. This shows that its check can fail.
func TestTheTrainerNoticesWrongWeights(t *testing.T) {
	defer func(sizes []int) { layerSizes = sizes }(layerSizes)
	layerSizes = []int{100_000, 10}
	var w worker
	forgetful := group.NewStore(actors.PoolConfig{Limit: 1 << 20}).Kind(actor.PropsFromFunc(func(c actor.Context) {
		if w.Receive(c); w.step == 2 {
			w.layers = w.layers[:1]
		}
	}))
	c := actorstest.New(t, 2, actorstest.Configure(func(_ int, cfg *actors.Config) {
		cfg.JSONTypes, cfg.Kinds = messageTypes, map[string]*actor.Props{"worker": forgetful}
	}))
	trainer, err := newTrainer(c.Node(0).Node, []string{c.Address(1, 0)}, nil)
	require.NoError(t, err)
	require.NoError(t, trainer.workers.Wait(t.Context(), 1))
	contributed, err := trainer.train(t.Context(), 1)
	require.NoError(t, err)
	require.Equal(t, 1, contributed)
	_, err = trainer.train(t.Context(), 2)
	require.ErrorIs(t, err, errWrong)
}
