package workers

import (
	"runtime"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
)

var lockChecks = map[string]func() bool{"this version": lockedToThread, "any version": traceShowsLock}

func TestLockIsSeen(t *testing.T) {
	for name, locked := range lockChecks {
		synctest.Test(t, func(t *testing.T) { // a bubble lengthens the trace's first line
			require.False(t, locked(), name)
			runtime.LockOSThread()
			runtime.LockOSThread()
			runtime.UnlockOSThread()
			require.True(t, locked(), name)
			runtime.UnlockOSThread()
			require.False(t, locked(), name)
		})
	}
}

func BenchmarkLockCheck(b *testing.B) {
	for name, locked := range lockChecks {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				locked()
			}
		})
	}
}
