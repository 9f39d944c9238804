package actors

import (
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"testing"
)

// BenchmarkManyStreams writes 32 KiB at a time to several streams between two nodes. Beyond the first few, streams get no ring, and
// their writers take turns.
func BenchmarkManyStreams(b *testing.B) {
	for _, streams := range []int{1, 16, 512} {
		b.Run(fmt.Sprint(streams), func(b *testing.B) {
			from, to := node(b), node(b)
			data, start := make([]byte, 32<<10), make(chan struct{})
			var written atomic.Int64
			var all sync.WaitGroup
			for range streams {
				w, r := openStream(b, from, to)
				all.Go(func() {
					defer r.Close()
					for buffer := make([]byte, len(data)); ; {
						if _, err := r.Read(buffer); err == io.EOF { //nolint:errorlint // Read returns it unwrapped
							return
						} else if err != nil {
							b.Error(err)
							return
						}
					}
				})
				all.Go(func() {
					defer w.Close()
					for <-start; written.Add(1) <= int64(b.N); {
						if _, err := w.Write(data); err != nil {
							b.Error(err)
							return
						}
					}
				})
			}
			b.SetBytes(int64(len(data)))
			b.ResetTimer()
			close(start)
			all.Wait()
		})
	}
}
