package session

import (
	"testing"

	"github.com/stretchr/testify/require"

	"railyard/rma"
)

// A lone caller writes inline, overlapping requests share one message and one write, and a caller that is alone again is noticed.
func TestOverlappingRequestsShareOneWrite(t *testing.T) {
	for name, kind := range map[string]OpKind{"put": Put, "get": Get, "message": 0} {
		t.Run(name, func(t *testing.T) {
			regions := newTable()
			region, err := regions.Register(make([]byte, 8), rma.RemoteWrite|rma.RemoteRead)
			require.NoError(t, err)
			p := newPair(t, regions)
			s, key := p.s[0], region.Key()
			send := func(s *Session) {
				require.NoError(t, s.Send(p.now, &Message{Target: s.Intern("target"), Type: s.Intern("type")}))
			}
			request := func() (inline bool) {
				if kind == 0 {
					send(s)
				} else {
					s.Start(p.now, &Op{Kind: kind, Region: key.Region(), Token: key.Token(), Data: make([]byte, 8)})
				}
				return s.fx.list[len(s.fx.list)-1].Inline
			}
			answer := func() {
				send(p.s[1])
				p.settle()
			}
			require.True(t, request())
			p.carryOut(0)
			p.carryOut(0)
			for p.move(0) {
			}
			for range 64 {
				require.False(t, request())
			}
			require.Len(t, s.fx.list, 1, "one wake-up")
			p.carryOut(0)
			require.LessOrEqual(t, len(p.effects), 2, "and one message to the transport")
			require.True(t, p.move(0))
			require.False(t, p.move(0), "one write")
			for i := range loneStreak {
				answer()
				require.Equal(t, i == loneStreak-1, request())
			}
			for range 3 { // callers on a loaded node
				request()
				answer()
				p.now += 100 * lonePause
				require.False(t, request())
			}
			answer()
			p.now += 2 * lonePause
			require.True(t, request(), "after a second pause")
		})
	}
}
