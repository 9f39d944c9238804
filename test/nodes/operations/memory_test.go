package operations

import (
	"context"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/actorstest"
)

func TestMetricsFollowTheMemory(t *testing.T) {
	const limit, size = 1 << 20, 400 << 10
	virtual(t, "", func(t *testing.T) {
		x, export := newExporter(t)
		p := newPair(t, export, on(0, func(c *actors.Config) { c.MaxMessage, c.MaxMemory = 512<<10, limit }))
		server, client := p.Node(0), p.Node(1)
		stuck, release := context.WithCancel(t.Context())
		_, err := server.System.Root.SpawnNamed(actor.PropsFromFunc(func(ctx actor.Context) {
			if _, ok := ctx.Message().([]byte); ok {
				<-stuck.Done()
			}
		}), "writer")
		require.NoError(t, err)
		_, err = server.Listen("upload")
		require.NoError(t, err)
		x.positive(t, "memory_promised_bytes")

		require.NoError(t, client.Send(t.Context(), server.PID("writer"), make([]byte, size)))
		writeUnread(t, client, server, 20_000)
		time.Sleep(time.Second)
		x.equal(t, map[string]float64{"memory_limit_bytes": limit, "memory_paused_actors": 1, "memory_waiting_peers": 0})
		assert.InEpsilon(t, size, x.sum(t, `memory_used_bytes "messages"`), 0.01)
		assert.InEpsilon(t, size, x.sum(t, `memory_holder_bytes "writer"`), 0.01)
		assert.InEpsilon(t, 20_000, x.sum(t, `memory_holder_bytes "upload"`), 0.05)

		require.NoError(t, p.Stop(1))
		time.Sleep(time.Second)
		assert.InEpsilon(t, size, x.sum(t, `memory_used_bytes "departed"`), 0.01)
		release()
		time.Sleep(time.Second)
		x.equal(t, map[string]float64{`memory_used_bytes "departed"`: 0, "memory_paused_actors": 0})
	})
}

func writeUnread(t *testing.T, from, to *actorstest.Node, size int) {
	t.Helper()
	c, err := from.Dial(t.Context(), to.Address(), "upload")
	require.NoError(t, err)
	_, err = c.Write(make([]byte, size))
	require.NoError(t, err)
}
