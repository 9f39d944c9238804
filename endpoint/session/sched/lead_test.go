package sched

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const deepLoad = 512 << 10

// newLossyPair returns two paths of the same rate after some load, of which one loses 2 % of its packets.
func newLossyPair(t *testing.T) (w *network, clean, lossy *link) {
	t.Helper()
	w = newNetwork(2)
	clean, lossy = w.links[0], w.links[1]
	lossy.lossEvery = 50
	w.run(time.Second, deepLoad)
	require.True(t, clean.Leads())
	require.True(t, lossy.Carries())
	return w, clean, lossy
}

func TestALossyPathLeadsOnlyAfterALastingGain(t *testing.T) {
	w, clean, lossy := newLossyPair(t)
	clean.speed = fast / 2
	w.run(100*ms, deepLoad)
	assert.True(t, clean.Leads(), "a short dip is not worth a stall")
	w.run(time.Second, deepLoad)
	assert.True(t, lossy.Leads())
}

func TestABurstDoesNotLiftTheLimitOfALossyPath(t *testing.T) {
	w, _, lossy := newLossyPair(t)
	for range 1000 { // 20 ms at five times its rate
		lossy.Sent(w.now, 1<<10, 0)
		w.now += 20 * time.Microsecond
		lossy.Acked(w.now, 1<<10, 1<<10, 0)
	}
	assert.True(t, lossy.Saturated())
	assert.Less(t, lossy.Rate(), 2*fast)
}

func TestThePeersQueueDoesNotDriveRepliesOntoALossyPath(t *testing.T) {
	for inbound, staysClean := range map[uint64]bool{0: false, 50 << 10: true} {
		w := newNetwork(2)
		clean, lossy := w.links[0], w.links[1]
		clean.roundTrip, lossy.lossEvery = 8*ms, 50
		for range 200 {
			clean.Received(inbound)
			w.run(10*ms, 4<<10)
		}
		assert.Equal(t, staysClean, w.Home() == clean.Path, "%d bytes every 10 ms", inbound)
	}
}

func TestRequestsWithPausesPreferACleanPathToANearerLossyOne(t *testing.T) {
	w := newNetwork(2)
	lossy, clean := w.links[0], w.links[1]
	lossy.lossEvery, clean.roundTrip = 50, 3*ms
	w.run(time.Second, deepLoad)
	for range 500 {
		w.run(ms/10, 4<<10)
		w.run(20*ms, 0)
	}
	assert.Same(t, clean.Path, w.Home())
}

func TestALossyPathDoesNotLeadForASmallGain(t *testing.T) {
	w, clean, _ := newLossyPair(t)
	clean.speed = fast * 0.85
	w.run(10*time.Second, 8*deepLoad)
	assert.True(t, clean.Leads())
}

func TestLossLimitsTheRateOfADistantPath(t *testing.T) {
	w := newNetwork(1)
	l := w.links[0]
	l.Pinged(50*ms, 0)
	w.lose(l, 1)
	assert.InEpsilon(t, 400e3, l.known(), 0.1, "14 packets per round trip")
}
