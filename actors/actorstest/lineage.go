package actorstest

import (
	"context"
	"runtime/pprof"
	"unsafe"
)

// lineage identifies a call of withNewLineage, and the goroutines that descend from it. It is the address of a set of profiler labels,
// which is the only thing that a goroutine inherits from the one that starts it.
type lineage unsafe.Pointer

// withNewLineage calls f. The set is empty, so it shows in no profile or stack trace.
func withNewLineage(f func()) {
	pprof.Do(context.Background(), pprof.Labels(), func(context.Context) { f() })
}

func currentLineage() lineage { return lineage(profilerLabels()) }

// profilerLabels returns the goroutine's set. The runtime keeps this name and signature for other modules: see go.dev/issue/67401.
//
//go:linkname profilerLabels runtime/pprof.runtime_getProfLabel
func profilerLabels() unsafe.Pointer
