package session

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// The peer acknowledges a small message at once, but holds it behind an incomplete large one to the same target.
func TestAFlushWaitsForTheLargeMessageAheadOfItsTicket(t *testing.T) {
	for target, waits := range map[string]bool{"same": true, "other": false} {
		p := newPair(t, newTable())
		s, flush := p.s[0], &Op{Kind: Flush}
		ticket := s.TakeTicket()
		s.Start(p.now, flush)
		require.NoError(t, s.Send(p.now, &Message{Target: s.Intern(target), Type: s.Intern("k"), Payload: make([]byte, 1<<20)}))
		require.NoError(t, s.Send(p.now, &Message{Target: s.Intern("same"), Type: s.Intern("k"), Ticket: ticket}))
		require.Equal(t, waits, s.large.sending[0].wave < flush.wave, target)
		p.settle()
		p.now += s.cfg.AckDelay
		p.s[1].Tick(p.now)
		p.settle()
		require.True(t, flush.done())
		require.False(t, s.Open())
	}
}
