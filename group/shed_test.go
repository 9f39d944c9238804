package group_test

import (
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/group"
	"railyard/internal/support/bubble"
)

func TestAnOverloadedMemberStaysLiveAndItsCallIsNotRepeated(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		w := &world{t: t, store: group.NewStore(actors.PoolConfig{Limit: poolLimit}),
			versions: make(chan handledVersion, 10), events: make(chan group.Event, 100)}
		props := actor.PropsFromProducer(func() actor.Actor { return &member{world: w} }, actors.ShedAfter(time.Second))
		kinds := map[string]*actor.Props{"worker": w.store.Kind(props)}
		w.Cluster = actorstest.New(t, 3, actorstest.Configure(func(_ int, c *actors.Config) { c.Kinds = kinds }))
		g := w.live(1, 2)
		occupy := func() {
			w.tell(g, 0, doSleep)
			w.tell(g, 1, doSleep)
		}

		occupy()
		_, err := group.AskOne[[]byte](w.within(time.Minute), g, which)
		require.ErrorIs(t, err, actors.ErrOverloaded, "by now the other member would have answered")

		occupy()
		results, _ := group.AskAll[[]byte](w.within(time.Minute), g, which)
		require.ErrorIs(t, results[0].Err, actors.ErrOverloaded)
		require.ErrorIs(t, results[1].Err, actors.ErrOverloaded)

		occupy()
		require.NoError(t, w.broadcast(g, 7, 1000))
		require.Equal(t, []byte{7, 7}, w.fills(g))
		require.EqualValues(t, 2, w.starts.Load())
	})
}
