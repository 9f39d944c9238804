package main

import (
	"context"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"time"
)

const (
	idleInterval = 2 * time.Second
	idleBytes    = 2 << 20  // a node that allocates less per interval is idle
	garbageBytes = 12 << 20 // allocated since the last release, to make another worthwhile
	gcPercent    = 300      // unless GOGC is set
)

// releaseWhenIdle returns unused memory to the kernel whenever the node is idle. The runtime would keep the buffers of the last burst
// for minutes, and let heartbeats fill the heap up to the GC goal. In exchange a busy node collects less often.
func releaseWhenIdle(ctx context.Context) {
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(gcPercent)
	}
	sample := []metrics.Sample{{Name: "/gc/heap/allocs:bytes"}}
	var previous, released uint64
	for {
		select {
		case <-time.After(idleInterval):
		case <-ctx.Done():
			return
		}
		metrics.Read(sample)
		now := sample[0].Value.Uint64()
		if now-previous < idleBytes && now-released > garbageBytes {
			runtime.GC() // a sync.Pool empties only on the second cycle
			debug.FreeOSMemory()
			released = now
		}
		previous = now
	}
}
