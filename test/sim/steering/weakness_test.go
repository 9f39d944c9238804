package steering

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"railyard/internal/support/testenv"
	"railyard/test/internal/steergen"
)

// Each test here states the present figure of a known weakness, which docs/internals/test-suites.md names. It also fails if the figure
// improves, so that the docs are corrected.

// Both directions share a connection, so each retransmission timeout of the incast also stops the bulk that flows against it. Whether one
// falls within a measurement changes with any change of the timing, so the test tries 30 moments for the loads to begin. It judges the
// median of all, and that of the five worst, which such a timeout has hit.
func TestKnownWeaknessBulkAgainstAnIncastGetsHalfOfTCP(t *testing.T) {
	testenv.SkipBelow(t, testenv.Release)
	skipIfTooSlow(t)
	site := steergen.NewSharedSite(310104)
	var shares []float64
	for range 30 {
		shares = append(shares, slices.Min(judgeSite(site, siteWindow(site), false)[0].ratios[onTCP]))
		site.Idle += 37 * ms
	}
	slices.Sort(shares)
	t.Logf("%.2f", shares)
	assert.Greater(t, shares[len(shares)/2], 0.75, "the median")
	assert.InDelta(t, 0.6, shares[2], 0.15, "the median of the five worst")
}

// With one rail, all messages to a peer keep their order, so a call waits for all of a flood that is queued.
func TestKnownWeaknessACallWaitsBehindAFloodOnASingleRail(t *testing.T) {
	p99 := func(rails int) time.Duration {
		return playSite(siteOf(t, nics(rails, 1, 100*us), 10*ms, flood), time.Second, false)[0].P99
	}
	assert.InDelta(t, 10*ms, p99(1), float64(2*ms))
	assert.Less(t, p99(2), 5*ms)
}
