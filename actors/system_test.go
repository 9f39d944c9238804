package actors

import (
	"fmt"
	"log/slog"
	"runtime"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestNewSystemFindsWhatWasThereAndWhatComes(t *testing.T) {
	system, plain := NewSystem(), actor.NewActorSystem()
	for _, table := range plain.ProcessRegistry.LocalPIDs.LocalPIDs {
		for _, id := range table.Keys() {
			_, ok := system.ProcessRegistry.GetLocal(id)
			assert.True(t, ok, id)
		}
	}
	props := actor.PropsFromFunc(func(ctx actor.Context) {
		if _, ok := ctx.Message().(string); ok {
			ctx.Respond(ctx.Self().Id)
		}
	})
	for i := range 1000 {
		id := fmt.Sprint("actor", i)
		pid, err := system.Root.SpawnNamed(props, id)
		require.NoError(t, err)
		answer, err := system.Root.RequestFuture(pid, "who?", time.Minute).Result()
		require.NoError(t, err)
		require.Equal(t, id, answer)
	}
}

// TestNewSystemIsSmall: the collector has to look at what a system consists of.
func TestNewSystemIsSmall(t *testing.T) {
	objects := func() int64 {
		runtime.GC()
		runtime.GC() // empties the pools
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return int64(m.HeapObjects)
	}
	size := func(create func(...actor.ConfigOption) *actor.ActorSystem) int64 {
		var systems [32]*actor.ActorSystem // enough to outweigh what earlier tests free meanwhile
		before := objects()
		for i := range systems {
			systems[i] = create(actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger { return slog.New(slog.DiscardHandler) }))
		}
		defer runtime.KeepAlive(&systems)
		return objects() - before
	}
	small, plain := size(NewSystem), size(actor.NewActorSystem)
	t.Log(small, plain)
	assert.Less(t, small, plain/7)
}
