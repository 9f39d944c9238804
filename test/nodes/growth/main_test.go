package main

import (
	"io"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestAnExemptionHasABound(t *testing.T) {
	steep := func(exempt exemption, cpu time.Duration, allocations uint64) int {
		d := dimension{small: 1, large: 10, power: 1, exempt: exempt}
		return report(io.Discard, d, []step{{CPU: time.Second, Allocations: 1000}}, []step{{CPU: cpu, Allocations: allocations}})
	}
	assert.Zero(t, steep(exemption{}, 20*time.Second, 20_000))
	assert.Equal(t, 1, steep(exemption{}, 21*time.Second, 20_000))
	assert.Equal(t, 1, steep(exemption{reason: "without a bound"}, 20*time.Second, 21_000))
	assert.Zero(t, steep(exemption{bound: 5}, 50*time.Second, 50_000))
	assert.Equal(t, 1, steep(exemption{bound: 5}, 51*time.Second, 50_000))
	assert.Equal(t, 1, steep(exemption{bound: 5}, 50*time.Second, 51_000))
}
