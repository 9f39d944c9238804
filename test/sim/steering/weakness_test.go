package main

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"railyard/test/internal/steergen"
)

// Each test here states the present figure of a known weakness, which docs/reference/limits.md describes. It also fails if the figure
// improves, so that the manual is corrected.

// Both directions share a connection, so each retransmission timeout of the incast also stops the bulk that flows against it. Whether one
// falls within a measurement changes with any change of the timing, so the test tries several moments for the loads to begin.
func TestKnownWeaknessBulkAgainstAnIncastGetsHalfOfTCP(t *testing.T) {
	skipIfTooSlow(t)
	site := steergen.NewSharedSite(310104)
	var shares []float64
	for range 30 {
		share := slices.Min(judgeSite(site, false)[0].ratios[onTCP])
		if share < 0.7 {
			assert.Greater(t, share, 0.3)
			t.Log(shares, share)
			return
		}
		shares = append(shares, share)
		site.Idle += 37 * ms
	}
	t.Errorf("no run shows the weakness: %.2f", shares)
}

// With one rail, all messages to a peer keep their order, so a call waits for the whole backlog of a flood.
func TestKnownWeaknessACallWaitsBehindAFloodOnASingleRail(t *testing.T) {
	p99 := func(rails int) time.Duration {
		return playSite(siteOf(t, nics(rails, 1, 100*us), 10*ms, flood), time.Second, false)[0].P99
	}
	assert.InDelta(t, 10*ms, p99(1), float64(2*ms))
	assert.Less(t, p99(2), 5*ms)
}
