package main

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
)

func requireSeed(t *testing.T, seed uint64) {
	c := newScenario(seed)
	synctest.Test(t, func(t *testing.T) { require.Empty(t, c.judge(c.run(t))) })
}

// In some orders of the goroutines, two lanes take the first sample of their delay behind a stream's messages.
func TestAnInflatedDelayIsMeasuredAgain(t *testing.T) {
	for range 10 {
		requireSeed(t, 550196)
	}
}

func TestAStreamsSmallestLargeWritePassesBulk(t *testing.T) { requireSeed(t, 880088) }
