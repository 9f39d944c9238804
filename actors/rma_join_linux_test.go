package actors_test

import (
	"bytes"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/rail"
	"railyard/rail/shm"
	"railyard/rma"
)

func TestJoinedBuffersOnRealTransports(t *testing.T) {
	t.Parallel()
	for name, configure := range map[string]func(*testing.T, *actors.Config){
		"tcp":       func(*testing.T, *actors.Config) {},
		"checksums": func(_ *testing.T, cfg *actors.Config) { cfg.Checksums = true },
		"shared memory": func(t *testing.T, cfg *actors.Config) {
			local, err := shm.Binding()
			require.NoError(t, err)
			cfg.Rails, cfg.Transports = []rail.Binding{local}, []rail.Kind{shm.New()}
		},
	} {
		t.Run(name, func(t *testing.T) {
			ctx := within(t, time.Minute)
			var nodes [2]*actors.Node
			for i := range nodes {
				cfg := actors.Config{Rails: []rail.Binding{rail.TCP("127.0.0.1:0"), rail.TCP("127.0.0.1:0")}}
				configure(t, &cfg)
				node, err := actors.Start(quietSystem(), cfg)
				require.NoError(t, err)
				defer func() { require.NoError(t, node.Shutdown(ctx)) }()
				nodes[i] = node
			}
			pool, err := nodes[1].NewPool(actors.PoolConfig{Limit: 32 << 20})
			require.NoError(t, err)
			for size, count := range map[int]int{100: 500, 70_001: 40, 1<<20 + 1: 3} {
				blocks, others := scattered(t, pool, count, size)
				ref, release := join(t, pool, blocks, readWrite)
				want, got := noise(count*size), make([]byte, count*size)
				require.NoError(t, nodes[0].Put(ctx, ref, 0, want))
				require.NoError(t, nodes[0].Get(ctx, ref, 0, got))
				require.NoError(t, release())
				require.ErrorIs(t, nodes[0].Put(ctx, ref, 0, make([]byte, count*size)), rma.ErrRevoked)
				require.True(t, bytes.Equal(want, got) && bytes.Equal(want, contents(blocks)) && allZero(contents(others)))
			}
		})
	}
}
