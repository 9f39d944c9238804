package sched

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAPathIsSteadyUnlessItHasJustReturnedQuickly(t *testing.T) {
	for name, c := range map[string]struct {
		outage, since time.Duration
		steady        bool
	}{
		"a short outage":       {time.Second, 59 * time.Second, false},
		"a minute after that":  {time.Second, 61 * time.Second, true},
		"a real outage":        {3 * time.Second, 0, true},
		"an outage of an hour": {time.Hour, 0, true},
	} {
		var s Scheduler
		p, now := s.Add(0, func() uint64 { return 0 }), time.Second
		p.Joined(now)
		require.True(t, p.Steady(now), "it has never failed")
		p.Failed(now)
		p.Joined(now + c.outage)
		require.Equal(t, c.steady, p.Steady(now+c.outage+c.since), name)
	}
}
