package node

import (
	"fmt"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"railyard/examples/replicator/internal/client"
)

// BenchmarkWrites are writes at level C of one client of the primary, so many at a time: all three nodes are in this process, and so in its
// profile. Put TMPDIR on a tmpfs to leave the disk out.
func BenchmarkWrites(b *testing.B) {
	for _, c := range []struct{ size, depth int }{{4 << 10, 1}, {4 << 10, 16}, {1 << 20, 4}} {
		b.Run(fmt.Sprintf("size=%d/depth=%d", c.size, c.depth), func(b *testing.B) {
			x := newTrio(b)
			conn, err := client.Dial(b.Context(), x.configs[x.primary(3)].NBD[0], "v")
			require.NoError(b, err)
			defer conn.Close()
			data, blocks := random(1, c.size), int(x.configs[0].Size)/c.size
			b.SetBytes(int64(c.size))
			b.ReportAllocs()
			b.ResetTimer()
			var work sync.WaitGroup
			for w := range c.depth {
				work.Go(func() {
					for i := w; i < b.N; i += c.depth {
						at := int64(i*7919%blocks) * int64(c.size)
						if err := conn.Do(b.Context(), client.Request{Command: client.Write, Offset: at, Data: data}); err != nil {
							b.Error(err)
							return
						}
					}
				})
			}
			work.Wait()
			b.StopTimer()
		})
	}
}
