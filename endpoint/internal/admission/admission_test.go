package admission

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestLogLimit(t *testing.T) {
	l := &LogLimit{}
	now := 5 * time.Second
	let := 0
	for range 1000 {
		if _, ok := l.Allow(now); ok {
			let++
		}
	}
	require.Equal(t, linesAtOnce, let)
	_, ok := l.Allow(now + lineEvery/2)
	require.False(t, ok)
	suppressed, ok := l.Allow(now + lineEvery)
	require.True(t, ok)
	require.EqualValues(t, 1000-linesAtOnce+1, suppressed, "the next line says how many were left out")
	_, ok = l.Allow(now + lineEvery)
	require.False(t, ok)
}

func TestFailuresAreBounded(t *testing.T) {
	o := NewFailures()
	for i := range maxHosts + 10 {
		o.Fail(fmt.Sprint("host", i), time.Second)
	}
	require.Len(t, o.by, maxHosts)
	o.Fail("host1", time.Second+FailureInterval)
	require.Len(t, o.by, maxHosts)
	o.Fail("late", time.Second+FailureInterval)
	require.Contains(t, o.by, "late")
	require.Contains(t, o.by, "host1", "it failed again just now")
	require.Len(t, o.by, 2, "the others have their room back")
	for i := range maxHosts + 1 {
		o.Prove(fmt.Sprint("peer", i))
	}
	require.Len(t, o.proven, 1)
}
