package session

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/endpoint/session/share"
	"railyard/wire"
)

// shareNIC gives the sender's lane 0 a NIC on which so many other connections have bulk data in flight.
func (h *rig) shareNIC(others int) *share.NIC {
	nic := new(share.NIC)
	nic.AddSenders(others)
	h.gens[0][0].nic.nic = nic
	return nic
}

func TestHowLongALaneWaitsBehindOtherSessions(t *testing.T) {
	const ms, fast = time.Millisecond, 1 << 20 // bytes per millisecond
	for name, c := range map[string]struct {
		others, put      int
		measured, theirs uint64 // bytes per millisecond; measured is 0 if the lane's rate is unknown
		speed            uint64
		least, most      time.Duration
	}{
		"alone":                     {0, 64 << 10, 0, 0, 0, 8 * ms, 10 * ms},
		"a request":                 {7, 100, 0, 4 << 10, 0, 8 * ms, 10 * ms},
		"all that can be ahead":     {4, 64 << 10, 0, 4 << 10, 0, 256 * ms, 266 * ms},
		"a fast NIC":                {7, 64 << 10, 0, fast, 0, 8 * ms, 10 * ms},
		"a dead NIC":                {7, 64 << 10, fast, 0, 0, 8 * ms, 10 * ms},
		"a dead NIC of known speed": {7, 64 << 10, 0, 0, 1000 * fast, 8 * ms, 10 * ms},
		"a dead NIC of many peers":  {200, 64 << 10, 0, 0, 125e6, 8 * ms, 10 * ms},
		"a dead NIC, unmeasured":    {7, 64 << 10, 0, 0, 0, 250 * ms, 252 * ms},
		"slower peers":              {7, 64 << 10, fast, 4 << 10, 0, 8 * ms, 10 * ms},
		"no end in sight":           {200, 64 << 10, 0, 4 << 10, 0, maxQueueWait, maxQueueWait + 2*ms},
	} {
		t.Run(name, func(t *testing.T) {
			h := newRecallRig(t, 0)
			nic := h.shareNIC(c.others)
			if h.gens[0][0].speed = c.speed; c.measured > 0 {
				h.measure(0, c.measured, ms)
			}
			g, began := h.strand(0, func() { h.put(c.put, nil) }), h.now
			for !g.recall.open && h.now-began < 2*maxQueueWait {
				nic.AddAcked(c.theirs)
				h.now += ms
				g.s.Tick(h.now)
			}
			assert.GreaterOrEqual(t, h.now-began, c.least)
			assert.LessOrEqual(t, h.now-began, c.most)
		})
	}
}

func TestAnUnmeasuredLaneWaitsNoLongerThanAMeasuredOne(t *testing.T) {
	h := newRecallRig(t, 0)
	h.shareNIC(7)
	h.measure(1, 1<<20, time.Millisecond)
	g, began := h.strand(0, func() { h.put(64<<10, nil) }), h.now
	for !g.recall.open && h.now-began < maxQueueWait {
		h.now += time.Millisecond
		g.s.Tick(h.now)
	}
	assert.LessOrEqual(t, h.now-began, 10*time.Millisecond)
}

func TestASessionsOwnConnectionsExplainNoSilence(t *testing.T) {
	h := newRecallRig(t, 0)
	nic := h.shareNIC(1)
	h.gens[1][0].nic = nicQueue{nic: nic, sending: true}
	g := h.strand(0, func() { h.put(64<<10, nil) })
	require.Equal(t, 2, nic.Senders())
	assert.Zero(t, g.nic.explainsUntil(g))
	nic.AddSenders(1)
	assert.Greater(t, g.nic.explainsUntil(g), h.now)
}

func TestASuspectIsSparedOnlyWhileItsNICDelivers(t *testing.T) {
	h := newRecallRig(t, 0)
	nic := h.shareNIC(7)
	g := h.strand(0, func() { h.put(64<<10, nil) })
	g.s.Suspect(h.now, g, errors.New("silent"))
	assert.False(t, g.Excused(h.now, 0))
	nic.AddAcked(maxBurst)
	assert.True(t, g.Excused(h.now, 0))
	assert.False(t, g.Excused(h.now+g.s.cfg.StallWait, 0))
}

func TestAConnectionLeavesTheSendersOfItsNIC(t *testing.T) {
	for name, end := range map[string]func(*rig, *Generation){
		"acknowledged": func(h *rig, g *Generation) { h.arrive(g, (&wire.Ack{Count: g.out.sent}).Append(nil)) },
		"closed":       func(h *rig, g *Generation) { g.s.Close(h.now, errors.New("closed")) },
	} {
		t.Run(name, func(t *testing.T) {
			h := newRecallRig(t, 0)
			nic := h.shareNIC(0)
			g := h.strand(0, func() { h.put(64<<10, nil) })
			require.Equal(t, 1, nic.Senders())
			end(h, g)
			assert.Zero(t, nic.Senders())
		})
	}
}

func TestAFirstFlightFitsTheLanesShareOfItsNIC(t *testing.T) {
	for _, c := range []struct {
		speed        uint64
		others, want int
	}{{0, 7, 256 << 10}, {3e9, 7, 256 << 10}, {5e6, 0, 100e3}, {5e6, 3, 25e3}, {250e3, 7, minFlight}} {
		h := newRecallRig(t, 0)
		h.shareNIC(c.others)
		h.gens[0][0].speed = c.speed
		assert.InDelta(t, c.want, h.s[0].Lane(0).bulkLimit(), 1, "%+v", c)
	}
}
