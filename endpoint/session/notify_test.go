package session

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/wire"
)

// TestPutNotifyAndForgetShareOneWrite: where one lane takes all bytes of a put, one write has them, the notification, and what the peer
// may forget of earlier puts. The last ones are said when their time has come.
func TestPutNotifyAndForgetShareOneWrite(t *testing.T) {
	h := newRig(t, 0, 2)
	for range 3 {
		o := &Op{Kind: Put, Region: h.region.Key().Region(), Token: h.region.Key().Token(), Data: make([]byte, 4<<10),
			Notify: &Message{Target: h.s[0].Intern("a"), Type: h.s[0].Intern("t")}}
		h.s[0].Start(h.now, o)
		h.carryOut(0)
		writes := 0
		for _, ends := range []*[2]*Generation{h.gens[wire.RailID(0)], h.gens[wire.RailID(1)]} {
			for h.move(0, ends) {
				writes++
			}
		}
		require.Equal(t, 1, writes)
		require.NoError(t, h.outcome(o))
		require.Len(t, h.s[0].forgets.ids, 1, "it waits for company")
		require.Len(t, h.s[1].notices.puts, 1, "what came before is forgotten")
	}
	h.now = h.s[0].Deadline()
	require.Less(t, h.now, time.Minute)
	h.s[0].Tick(h.now)
	h.settle()
	require.Empty(t, h.s[0].forgets.ids)
	require.Empty(t, h.s[1].notices.puts)
}

// TestAckOfUnhurriedPutIsDelayed: its acknowledgement goes along with the next message, and alone when its time has come. Both
// ways are one lane, so that there is company.
func TestAckOfUnhurriedPutIsDelayed(t *testing.T) {
	h := newRig(t, 0, 2)
	put := func() *Op {
		o := &Op{Kind: Put, Region: h.region.Key().Region(), Token: h.region.Key().Token(), Data: make([]byte, 4<<10), Unhurried: true,
			Notify: &Message{Target: h.s[0].Intern("a"), Type: h.s[0].Intern("t")}}
		h.s[0].Start(h.now, o)
		h.settle()
		require.Empty(t, h.outcomes[o], "nobody waits for its end")
		return o
	}
	first := put()
	require.NoError(t, h.s[1].Send(h.now, &Message{Target: h.s[1].Intern("a"), Type: h.s[1].Intern("t")}))
	h.settle()
	require.NoError(t, h.outcome(first))
	second := put()
	h.now = h.s[1].Deadline()
	require.Less(t, h.now, time.Minute)
	h.s[1].Tick(h.now)
	h.settle()
	require.NoError(t, h.outcome(second))
}
