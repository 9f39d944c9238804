package main

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/internal/support/testenv"
)

func requireSeed(t *testing.T, seed uint64) {
	c := newScenario(seed)
	synctest.Test(t, func(t *testing.T) { require.Empty(t, c.judge(c.run(t))) })
}

// In some orders of the goroutines, two lanes take the first sample of their delay behind a stream's messages.
func TestAnInflatedDelayIsMeasuredAgain(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	for range 10 {
		requireSeed(t, 550196)
	}
}

// Puts and gets of up to 16 KiB are written before larger ones. So if they keep a connection's buffer full, the larger ones wait.
// docs/reference/limits.md states this.
func TestKnownWeaknessPagesThatFillASendBufferStopLargerTransfers(t *testing.T) {
	bulkBeside := func(buffer int) (bulk float64) {
		c := smallTraffic{links: links{rails: 1, delay: 100 * time.Microsecond, buffer: buffer}, size: 8 << 10}
		c.bulk, c.small = commonKinds[0], commonKinds[0]
		synctest.Test(t, func(t *testing.T) { _, bulk = c.run(t) })
		return bulk
	}
	require.Less(t, bulkBeside(smallInFlight/2), 0.02)
	require.Greater(t, bulkBeside(2*smallInFlight), 0.1)
}

func TestAStreamsSmallestLargeWritePassesBulk(t *testing.T) { requireSeed(t, 880088) }
