package runqueue

import (
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAPromptProcessKeepsItsTimeouts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { require.Equal(t, time.Second, Extend(time.Second)) })
}

func TestALateProcessExtendsItsTimeouts(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	const work = time.Millisecond
	var longest time.Duration
	for range 3 { // now and then, Go resumes a goroutine that has yielded ahead of the others
		var all sync.WaitGroup
		for range 20 {
			all.Go(func() {
				for began := time.Now(); time.Since(began) < work; {
					continue
				}
			})
		}
		longest = max(longest, Extend(time.Second))
		all.Wait()
	}
	require.Greater(t, longest, time.Second+turns*work)
	require.LessOrEqual(t, longest, time.Second+maxExtension)
}
