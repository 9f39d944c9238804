package handshake

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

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
