//go:build linux

package actors_test

import (
	"bytes"
	"flag"
	"math/rand/v2"
	"os"
	"reflect"
	"runtime"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/internal/support/raced"
	"railyard/internal/support/testenv"
	"railyard/rma"
)

var leaseCount = flag.Int("leases", 150_000, "how many leases TestManyLeasesLeaveUsageFlat takes")

type leaseUsage struct{ mappings, regions, heapKiB int }

func measureLeaseUsage(t *testing.T, n *actorstest.Node) leaseUsage {
	t.Helper()
	runtime.GC()
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	maps, err := os.ReadFile("/proc/self/maps")
	require.NoError(t, err)
	return leaseUsage{bytes.Count(maps, []byte("\n")), n.Snapshot().Regions.Live, int(m.HeapAlloc >> 10)}
}

// A few thousand buffers are leased at any time. Most are small, and one in a thousand has up to 16 MiB.
func TestManyLeasesLeaveUsageFlat(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	onNodes(t, 1, nil, func(t *testing.T, c *actorstest.Cluster) {
		n, random := c.Node(0), rand.New(rand.NewPCG(1, 1))
		const limit = 128 << 20
		pool, held := newPool(t, n, limit), make([]*actors.Buffer, 2000)
		owner := serving(n, func(actor.Context, []byte) {})
		options := []actors.LeaseOption{nil, nil, actors.OwnedBy(owner), actors.ExpiresAfter(time.Hour)}
		var early leaseUsage
		low, high := ^uintptr(0), uintptr(0) // of the addresses of all buffers
		for i := range *leaseCount {
			size, slot := 1+random.IntN(16<<10), &held[random.IntN(len(held))]
			if i%1000 == 0 {
				size <<= 10
				time.Sleep(time.Millisecond) // in virtual time, stopped timers are dropped only while every goroutine waits
			}
			if *slot != nil {
				require.NoError(t, (*slot).Release())
			}
			*slot = lease(t, pool, size, options[i%len(options)])
			start := reflect.ValueOf((*slot).Bytes()).Pointer()
			low, high = min(low, start), max(high, start+uintptr(size))
			if i == rma.RevokedMemory+2*len(held) { // the node now remembers as many revoked keys as it ever will
				early = measureLeaseUsage(t, n)
			}
		}
		late := measureLeaseUsage(t, n)
		t.Logf("after %d leases: %+v; after %d: %+v", rma.RevokedMemory+2*len(held), early, *leaseCount, late)
		require.LessOrEqual(t, int(high-low), limit, "all buffers lie in one mapping")
		allowance := 60
		if raced.On { // the detector maps memory of its own
			allowance = 200
		}
		require.LessOrEqual(t, late.mappings, early.mappings+allowance, "the runtime maps a little for new threads and its heap")
		require.Equal(t, len(held), late.regions)
		require.Less(t, late.heapKiB, early.heapKiB+early.heapKiB/10+2<<10)
		for _, buf := range held {
			require.NoError(t, buf.Release())
		}
		require.NoError(t, lease(t, pool, limit).Release(), "all memory is in one piece again")
	})
}
