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

// Both directions share a connection, so each retransmission timeout of the incast also stops the bulk that flows against it. Which seeds
// have such a timeout within their measurement changes with any change of the timing.
func TestKnownWeaknessBulkAgainstAnIncastGetsHalfOfTCP(t *testing.T) {
	skipIfTooSlow(t)
	v := judgeSite(steergen.NewSharedSite(310104), false)[0]
	assert.InDelta(t, 0.6, slices.Min(v.ratios[onTCP]), 0.1, "%v", &v)
}

// With one rail, all messages to a peer keep their order, so a call waits for the whole backlog of a flood.
func TestKnownWeaknessACallWaitsBehindAFloodOnASingleRail(t *testing.T) {
	p99 := func(rails int) time.Duration {
		return playSite(siteOf(t, nics(rails, 1, 100*us), 10*ms, flood), time.Second, false)[0].P99
	}
	assert.InDelta(t, 10*ms, p99(1), float64(2*ms))
	assert.Less(t, p99(2), 5*ms)
}
