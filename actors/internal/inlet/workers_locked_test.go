package inlet

import (
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"
)

// needReuse skips a test with a Go version that the build constraint in locked.go does not admit yet.
func needReuse(t *testing.T) {
	if !reusable {
		t.Skip("goroutines are not reused with " + runtime.Version())
	}
}

func TestLockIsSeen(t *testing.T) {
	needReuse(t)
	require.False(t, lockedToThread())
	runtime.LockOSThread()
	runtime.LockOSThread()
	runtime.UnlockOSThread()
	require.True(t, lockedToThread())
	runtime.UnlockOSThread()
	require.False(t, lockedToThread())
}
