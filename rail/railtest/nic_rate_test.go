package railtest

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAShortWritePassesTheQueueOfANIC(t *testing.T) {
	s, now := &shaper{rate: 1000}, time.Now()
	require.Equal(t, 5*time.Second, s.pass(5000, false, now, now).Sub(now))
	require.Equal(t, time.Second, s.pass(1000, true, now, now).Sub(now))
	require.Equal(t, 8*time.Second, s.pass(2000, false, now, now).Sub(now))
	s.drop(5000)
	require.Equal(t, 5*time.Second, s.pass(2000, false, now, now).Sub(now))
	s.setRate(2000)
	require.Equal(t, time.Second, s.pass(2000, false, now, now).Sub(now))
}
