//go:build fakehca

package fakehca

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"railyard/actors"
	"railyard/rma"
)

// A remote key covers contiguous memory, so one for joined buffers would also open those between them.
func TestJoinedBuffersGetNoRemoteKey(t *testing.T) {
	eachModel(t, func(t *testing.T) {
		const size, count = 96 * kib, 8
		core, warnings := observer.New(zap.WarnLevel)
		cfg := steady
		cfg.Logger = zap.New(core)
		p := connect(t, cfg, 2)
		warnings.TakeAll()
		pool := p.b.newPool(t, 2*count*size)
		var blocks, others []*actors.Buffer
		for range count {
			block, _ := lease(t, pool, size)
			other, _ := lease(t, pool, size)
			blocks = append([]*actors.Buffer{block}, blocks...)
			others = append(others, other)
		}
		data, err := p.a.Alloc(2 * count * size)
		require.NoError(t, err)
		from, into := data[:count*size], data[count*size:]
		written, read := device(1).since("written_bytes"), device(0).since("read_bytes")
		for round := range 20 {
			for i := range count {
				copy(from[i*size:], filled(size, byte(round*count+i+1)))
			}
			ref, release, err := pool.Join(blocks, readWrite)
			require.NoError(t, err)
			require.NoError(t, p.a.Put(deadline(t), ref, 0, from))
			require.NoError(t, p.a.Get(deadline(t), ref, 0, into))
			require.NoError(t, release())
			require.ErrorIs(t, p.a.Put(deadline(t), ref, 0, make([]byte, count*size)), rma.ErrRevoked)
			require.True(t, bytes.Equal(from, into))
			for i := range count {
				require.True(t, bytes.Equal(from[i*size:][:size], blocks[i].Bytes()))
				require.True(t, bytes.Equal(make([]byte, size), others[i].Bytes()))
			}
		}
		require.Zero(t, written()+read())
		require.Zero(t, p.restarts())
		require.Empty(t, warnings.All())
	})
}
