package steering

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"railyard/test/internal/steergen"
)

func shareOfIdeal(s steergen.Site) float64 { return judgeWide(s, false).ratios[ideal][0] }

func TestGeneratedWideSites(t *testing.T) {
	skipIfTooSlow(t)
	for seed := range 3 * *testSeeds {
		s := steergen.NewWideSite(seed + 1)
		v := judgeWide(s, false)
		assert.Empty(t, v.missed, "%v\n%v", &v, s)
	}
}

func TestALoneTransferFillsEveryNIC(t *testing.T) {
	for _, kind := range []steergen.Kind{steergen.Puts, steergen.Gets, steergen.Calls} {
		for _, count := range []int{2, 3, 8} {
			for _, size := range []int{1 << 20, 20 << 20} {
				s := siteOf(t, nics(count, 25, 30*us), 0, steergen.Load{Kind: kind, Size: size, Depth: 1})
				assert.Greater(t, shareOfIdeal(s), closeFloor, "%v", s)
			}
		}
	}
}

// Each lane has a part of both puts. If the receiver held the Ack of the first until the second has arrived, they would end together, and
// the links would be idle for each round trip.
func TestTwoOpenTransfersOverlap(t *testing.T) {
	sum := 0.0
	for mib := 1; mib <= 6; mib++ { // two that begin together may stay in step all the same
		sum += shareOfIdeal(siteOf(t, nics(8, 25, 30*us), 0, steergen.Load{Kind: steergen.Puts, Size: mib << 20, Depth: 2}))
	}
	assert.Greater(t, sum/6, closeFloor)
}

// These paths hold more than the 16 MiB by which a sender may be ahead of the network.
func TestOneWayMessagesFillLongPaths(t *testing.T) {
	rails := nics(4, 25, 2*ms)
	s := siteOf(t, rails, 0, steergen.Load{Kind: steergen.Flood, Size: 4 << 20, Depth: 1})
	assert.Greater(t, playSite(s, 200*ms, false)[0].Rates[0], usualFloor*s.Rate())
}

// A shaper's bucket holds more than a part, so a rail that has rested seems many times faster than it is.
func TestALoneTransferFillsLinksWithDeepBuckets(t *testing.T) {
	shaped := lan(100, 0)
	shaped.Burst, shaped.Queue = 128<<10, 1<<20
	for _, count := range []int{8, 16} {
		s := siteOf(t, slices.Repeat([]steergen.Rail{shaped}, count), 0, steergen.Load{Kind: steergen.Gets, Size: 1 << 20, Depth: 1})
		assert.Greater(t, playSite(s, time.Second, false)[0].Rates[0]/(float64(count)*shaped.Rate), fewNICsFloor, "%d NICs", count)
	}
}

// The distant rail is ten times as fast, and spends most of each transfer on its round trip. That must not count against its rate.
func TestADistantRailGetsItsShareOfALoneTransfer(t *testing.T) {
	const size, window = 16 << 20, 400 * ms
	distant := nics(1, 10, 5*ms)
	rate := func(rails []steergen.Rail) float64 {
		return playSite(siteOf(t, rails, 0, steergen.Load{Kind: steergen.Puts, Size: size, Depth: 1}), window, false)[0].Rates[0]
	}
	assert.GreaterOrEqual(t, rate(behind(management, distant)), rate(distant))
}

// Most of what these lanes have in flight has left them. If it counted as a queue, each put would go to the one lane that has less.
func TestOpenTransfersAreDividedOnLongPaths(t *testing.T) {
	s := siteOf(t, nics(2, 10, 2*ms), 0, steergen.Load{Kind: steergen.Puts, Size: 1 << 20, Depth: 4})
	assert.Greater(t, playSite(s, 100*ms, false)[0].Rates[0], 0.97*idealRate(s))
}

// A lane's share of these puts is not a whole number of chunks. That must not lengthen its queue.
func TestCallsWaitBehindNoMoreThanAShortQueue(t *testing.T) {
	for _, mib := range []int{4, 5, 32} {
		s := siteOf(t, nics(2, 25, 30*us), 130*us, steergen.Load{Kind: steergen.Puts, Size: mib << 20, Depth: 8})
		assert.Less(t, playSite(s, 50*ms, false)[0].P99, 650*us, "%d MiB", mib)
	}
}
