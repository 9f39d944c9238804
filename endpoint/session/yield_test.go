package session

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/endpoint/session/share"
)

// A paused sender has nothing in flight. Only the receiver can notice that the Ack which ends the pause is lost.
func TestALostEndOfAPauseBecomesOverdue(t *testing.T) {
	p := newWatchedPair(t)
	p.s[0].UseHost(new(share.Host))
	p.g[0].yield.in.checkAt = p.now + time.Millisecond
	require.False(t, p.reportsOverdue(0, time.Millisecond))
	require.NotEmpty(t, p.written())
	require.True(t, p.reportsOverdue(0, 2*testBeat))
}
