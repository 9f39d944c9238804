package cell

import (
	"bytes"
	"runtime"
)

// liveHeap stands for an application's own data, in every contender. With an empty heap the GC's frequency would decide the results.
const liveHeap = 64 << 20

// Touched returns n bytes whose pages are resident.
func Touched(n int64) []byte { return bytes.Repeat([]byte{1}, int(n)) }

// warmHeap faults in the pages that the heap will grow into before its next collection, which a short measurement would otherwise pay for.
func warmHeap(s Spec) {
	if s.Callers > 0 || s.Load == Messages {
		runtime.GC()
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		runtime.KeepAlive(Touched(int64(m.NextGC - m.HeapAlloc)))
		runtime.GC()
	}
}
