package tcp_test

import (
	"runtime"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"railyard/rail"
	"railyard/rma"
)

// burst is a link that writes its data once, and reports when as much has arrived.
type burst struct {
	data    []byte
	sent    int
	space   [1 << 10]byte
	missing int
	arrived *sync.WaitGroup
}

func (b *burst) Fill(g *rma.Gather) bool {
	if b.sent < len(b.data) {
		g.Add(b.data[b.sent:])
	}
	return b.sent < len(b.data)
}

func (b *burst) Wrote(_ *rma.Gather, n int) error {
	b.sent += n
	return nil
}

func (b *burst) Want(s *rma.Scatter) error {
	s.First = b.space[:]
	return nil
}

func (b *burst) Got(_ *rma.Scatter, n int) error {
	b.missing -= n
	if n > 0 && b.missing == 0 {
		b.arrived.Done()
	}
	return nil
}

func liveHeap() int {
	var m runtime.MemStats
	runtime.GC()
	runtime.GC() // a pool keeps its buffers through one collection
	runtime.ReadMemStats(&m)
	return int(m.HeapAlloc)
}

// What remains is crypto/tls's own buffer for a record.
func TestIdleTLSConnectionHoldsNoLargeBuffer(t *testing.T) {
	const pairs = 20
	f, data := loopback(t), make([]byte, 1<<20)
	l, err := f.Kind.Listen(t.Context(), rail.TCP(f.Bind))
	require.NoError(t, err)
	defer l.Close()
	var arrived sync.WaitGroup
	before := liveHeap()
	for range pairs {
		near, errDial := f.Kind.Dial(t.Context(), f.Local, l.Addr())
		require.NoError(t, errDial)
		t.Cleanup(near.Close)
		far, errAccept := l.Accept()
		require.NoError(t, errAccept)
		t.Cleanup(far.Close)
		secure(t, near, far)
		for _, c := range []rail.Conn{near, far} {
			arrived.Add(1)
			c.Run(&burst{data: data, missing: len(data), arrived: &arrived}, func(error) {})
			c.Kick()
		}
	}
	arrived.Wait()
	require.Less(t, (liveHeap()-before)/(2*pairs), 80<<10)
}
