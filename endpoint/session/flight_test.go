package session

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/rma"
)

func TestOnlyTheLeadCompetesInALongQueue(t *testing.T) {
	const rate = 1 << 20
	s, err := New(Config{Opener: true}, rma.NewTable(rand.NewChaCha8([32]byte{}), 1))
	require.NoError(t, err)
	lead, side := s.Lane(0), s.Lane(1)
	for _, l := range []*Lane{lead, side} {
		l.Attach(time.Second, l.NextGeneration(), nil).gauge = flightGauge{rate: rate, delay: 300 * time.Millisecond, samples: 1}
	}
	s.lanes.steer()
	require.True(t, lead.path.Leads())
	lead.Rate, side.Rate = rate, rate
	require.Greater(t, lead.bulkLimit(), rate*3/10)
	require.InDelta(t, rate*maxSideQueue.Seconds(), side.bulkLimit(), 1)
	require.EqualValues(t, pageSize, side.largeChunkSize())
}
