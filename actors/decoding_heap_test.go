package actors_test

import (
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/internal/support/bubble"
	"railyard/internal/support/testenv"
)

func heapInUse() int {
	runtime.GC()
	runtime.GC() // empties the pools
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int(m.HeapAlloc)
}

// The clients all send one slice. Beyond their copies of it, the heap grows by what the server holds.
func TestDocumentsThatWaitForADecoderStayWithinMaxMemory(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	const clients, each, size, maxMemory = 100, 16, 512 << 10, 128 << 20
	bubble.Test(t, func(t *testing.T) {
		codec := &documentCodec{testEnded: t.Context().Done()}
		c := actorstest.New(t, 1+clients, actorstest.Links(time.Millisecond, 0), actorstest.Configure(func(_ int, cfg *actors.Config) {
			cfg.Serializers = []actors.Serializer{codec}
			cfg.MaxMemory, cfg.MaxMessage = maxMemory, 8<<20
		}))
		store := serving(c.Node(0), respond)
		for i := range clients {
			require.NoError(t, errorOf(c.Node(1+i).Connect(t.Context(), store.Address)))
		}
		time.Sleep(time.Second)
		table, before := make(document, size), heapInUse()
		var accepted atomic.Int64
		for i := range clients {
			go func() {
				for range each {
					if c.Node(1+i).Send(t.Context(), store, table) == nil {
						accepted.Add(1)
					}
				}
			}()
		}
		most := 0
		for range 4 {
			time.Sleep(3 * time.Second)
			most = max(most, heapInUse()-before-int(accepted.Load())*size) // the senders keep their copies until those are decoded
		}
		t.Logf("%d documents were accepted, and the heap has grown by %d MiB", accepted.Load(), most>>20)
		require.Greater(t, most, maxMemory/4, "the documents have arrived")
		require.Less(t, most, maxMemory/8*9)
		for i := range 1 + clients {
			c.Kill(i)
		}
		time.Sleep(time.Minute) // for the decoders
	})
}

func TestEndedEndpointKeepsNoDocuments(t *testing.T) {
	withDocuments(t, 2, func(t *testing.T, s *documentSite) {
		kept, err := s.server.Connect(t.Context(), s.client.Address())
		require.NoError(t, err)
		to, table, before := serving(s.server, respond), make(document, 1<<20), heapInUse()
		for range 24 {
			require.NoError(t, s.client.Send(t.Context(), to, table))
		}
		time.Sleep(time.Second)
		require.Greater(t, heapInUse()-before, 20<<20)
		s.Kill(0)
		<-kept.Done()
		time.Sleep(5 * time.Minute) // for the decoders
		require.Less(t, heapInUse()-before, 8<<20)
		runtime.KeepAlive(kept)
	})
}
