package session

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/wire"
)

// A put that fits one lane is written together with its Notify and with the previous put's Forget. The last Forget is sent by its timer.
func TestPutNotifyAndForgetShareOneWrite(t *testing.T) {
	h := newRig(t, 0, 2)
	for _, ends := range h.gens { // or the first put would ping the other lane
		h.s[0].Beat(h.now, ends[0])
		h.move(0, ends)
	}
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
		require.Len(t, h.s[0].forgets.ids, 1, "the Forget waits for the next write")
		require.Len(t, h.s[1].notices.puts, 1, "the earlier puts are forgotten")
	}
	h.now = h.s[0].Deadline()
	require.Less(t, h.now, time.Minute)
	h.s[0].Tick(h.now)
	h.settle()
	require.Empty(t, h.s[0].forgets.ids)
	require.Empty(t, h.s[1].notices.puts)
}

// The Ack shares the write of the next message, or is sent by its timer if there is none.
func TestAckOfUnhurriedPutIsDelayed(t *testing.T) {
	h := newRig(t, 0, 2)
	put := func() *Op {
		o := &Op{Kind: Put, Region: h.region.Key().Region(), Token: h.region.Key().Token(), Data: make([]byte, 4<<10), Unhurried: true,
			Notify: &Message{Target: h.s[0].Intern("a"), Type: h.s[0].Intern("t")}}
		h.s[0].Start(h.now, o)
		h.settle()
		require.Empty(t, h.outcomes[o], "the Ack is delayed")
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
