package actors

import (
	"context"
	"flag"
	"fmt"
	"math"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"railyard/internal/support/testenv"
	"railyard/rma"
)

var manyPeers = flag.Bool("many-peers", false, "run TestTheHeapStaysWithinTheBudget with 300 peers and default settings")

// costPerPeer is what docs/reference/limits.md allows a connected peer beyond Config.MaxMemory.
const costPerPeer = 512 << 10

// sendersHeap estimates the live bytes that the floods have allocated: what the peers hold to send, or keep for reuse. It is as of the
// collection before the last.
func sendersHeap() (bytes int64) {
	n, _ := runtime.MemProfile(nil, false)
	records := make([]runtime.MemProfileRecord, 2*n)
	n, _ = runtime.MemProfile(records, false)
	for _, r := range records[:n] {
		if !slices.ContainsFunc(r.Stack(), func(pc uintptr) bool { return strings.Contains(runtime.FuncForPC(pc).Name(), "actors.flood") }) {
			continue
		}
		size := float64(r.InUseBytes()) / float64(r.InUseObjects())
		bytes += int64(float64(r.InUseBytes()) / -math.Expm1(-size/float64(runtime.MemProfileRate))) // the chance of being sampled
	}
	return bytes
}

// The peers are in this process too. Apart from sendersHeap, their side of each session counts against the server.
func TestTheHeapStaysWithinTheBudget(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	count, sizes, change := 16, []int{8, 1 << 10, 17 << 10, 300 << 10}, func(c *Config) { c.MaxMemory, c.MaxMessage = 16<<20, 1<<20 }
	if *manyPeers {
		count, sizes, change = 300, append(sizes, 4<<20), func(*Config) {}
	}
	server, peers := node(t, change), make([]testNode, count)
	for i := range peers {
		peers[i] = nodeIn(t, NewSystem(actor.WithLoggerFactory(quietSystem().Config.LoggerFactory)))
	}
	server.echo(t, "healthy")
	const stuck = 10
	for i := range stuck {
		server.gate(t, fmt.Sprint("stuck", i))
	}
	for i := range 2 {
		_, err := server.Listen(fmt.Sprint("unread", i))
		require.NoError(t, err)
	}
	payload, before := make([]byte, 8<<20), int64(heapInUse())

	var floods sync.WaitGroup
	var flooding atomic.Int64
	for i, peer := range peers {
		connected(t, peer, server)
		flooding.Add(3)
		for _, target := range []int{i % stuck, (i + 1) % stuck} {
			floods.Go(func() {
				defer flooding.Add(-1)
				floodActor(t, peer, server.at(fmt.Sprint("stuck", target)), payload[:sizes[(i/stuck+target)%len(sizes)]])
			})
		}
		floods.Go(func() {
			defer flooding.Add(-1)
			floodStreams(t, peer, server, payload)
		})
	}
	rounds := 0
	for last := false; !last; rounds++ {
		last = flooding.Load() == 0
		for _, peer := range peers {
			require.NoError(t, peer.sys.Root.RequestFuture(server.at("healthy"), wrapperspb.Bytes(payload[:1<<10]), patience).Wait())
		}
	}
	floods.Wait()

	runtime.GC()
	m, grown := server.Memory(), int64(heapInUse())-before
	senders := sendersHeap()
	grown -= senders
	t.Logf("the senders hold %d MiB", senders>>20)
	t.Logf("%d peers, each answered %d times: the heap grew by %d MiB; MaxMemory is %d MiB, of which messages take %d and streams %d",
		count, rounds, grown>>20, m.Limit>>20, m.Messages>>20, m.Streams>>20)
	assert.Greater(t, m.Used(), m.Limit/2, "the load is too light to show anything")
	assert.LessOrEqual(t, m.Used(), m.Limit)
	assert.Less(t, grown, int64(m.Limit)+int64(count)*costPerPeer)
}

// floodActor sends until the target has taken nothing for a second.
func floodActor(t *testing.T, from testNode, to *actor.PID, payload []byte) {
	for m := wrapperspb.Bytes(payload); ; {
		ctx, done := context.WithTimeout(context.Background(), time.Second)
		err := from.Send(ctx, to, m)
		done()
		if err != nil {
			assert.ErrorIs(t, err, rma.ErrWindowFull)
			return
		}
	}
}

// floodStreams fills one stream to each of the two services.
func floodStreams(t *testing.T, from, to testNode, payload []byte) {
	for i := range 2 {
		c, err := from.Dial(testContext(t), to.Address(), fmt.Sprint("unread", i))
		if assert.NoError(t, err) && assert.NoError(t, c.SetWriteDeadline(time.Now().Add(time.Second))) {
			_, err = c.Write(payload)
			assert.Error(t, err)
		}
	}
}
