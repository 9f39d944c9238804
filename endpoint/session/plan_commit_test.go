package session

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/rma"
)

// A transport that is inside a write cannot accept an offer. By the time it does, its lane may have become a standby.
func TestUnwrittenChunksLeaveALaneThatHasBecomeAStandby(t *testing.T) {
	const now = time.Second
	s, err := New(Config{Opener: true}, newTable())
	require.NoError(t, err)
	s.Lane(1).SetUse(now, Standby)
	first, second := s.Lane(0).Attach(now, 3, nil), s.Lane(1).Attach(now, 3, nil)
	acceptOffers := func() {
		for _, f := range s.Effects(nil) {
			if f.Kind == Offered {
				s.Accept(now, f.Gen, f.Op)
			}
		}
	}
	put := &Op{Kind: Put, Region: 1, Data: make([]byte, 2*s.cfg.MinChunk)}
	s.Start(now, put)
	acceptOffers()
	var plan rma.Gather
	require.True(t, filled(first, now, &plan))
	require.False(t, put.hasUnsent())
	first.offer(put) // as when another lane has failed with one of its chunks
	s.Lane(1).SetUse(now, Active)
	s.Lane(0).SetUse(now, Standby)
	require.NoError(t, first.Wrote(now, &plan, 0))
	acceptOffers()
	require.True(t, filled(second, now, &plan))
	require.Greater(t, plan.Size(), len(put.Data))
}
