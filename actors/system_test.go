package actors

import (
	"fmt"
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
		answer, err := system.Root.RequestFuture(pid, "who?", 10*time.Second).Result()
		require.NoError(t, err)
		require.Equal(t, id, answer)
	}
}

// TestNewSystemIsSmall: the collector has to look at what a system consists of.
func TestNewSystemIsSmall(t *testing.T) {
	objects := func() int64 {
		runtime.GC()
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return int64(m.HeapObjects)
	}
	before := objects()
	system := NewSystem()
	between := objects()
	plain := actor.NewActorSystem()
	assert.Less(t, between-before, (objects()-between)/7)
	runtime.KeepAlive(system)
	runtime.KeepAlive(plain)
}
