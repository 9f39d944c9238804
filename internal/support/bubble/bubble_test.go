package bubble

import (
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestProcessorsReturnAfterTheLastBubble(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(3))
	var b bubbles
	b.enter()
	b.enter()
	b.leave()
	require.Equal(t, 1, runtime.GOMAXPROCS(0))
	b.leave()
	require.Equal(t, 3, runtime.GOMAXPROCS(0))
}
