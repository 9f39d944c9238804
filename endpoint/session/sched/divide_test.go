package sched

import (
	"math"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestCarriersThatTakePartFinishTogether(t *testing.T) {
	idle, busy, late := Outlook{Rate: 30}, Outlook{Start: 1, Rate: 10}, Outlook{Start: 5, Rate: 1000}
	none := Outlook{Start: math.Inf(1), Rate: 1000}
	end := Together([]Outlook{late, idle, none, busy}, 70)
	assert.InDelta(t, 2, end, 1e-9)
	assert.InDeltaSlice(t, []float64{60, 10, 0, 0}, []float64{idle.By(end), busy.By(end), late.By(end), none.By(end)}, 1e-9)
	assert.True(t, math.IsInf(Together([]Outlook{none}, 70), 1))
}

// withRates returns the rates in the outlooks of carriers that have the given capacities.
func withRates(capacities ...float64) (rates []float64) {
	w := newNetwork(len(capacities))
	for i, l := range w.links {
		l.rate = rateEstimate{value: capacities[i], limit: true}
	}
	w.priceBytes()
	for _, l := range w.links {
		rates = append(rates, l.Outlook(w.now, 0, false).Rate)
	}
	return rates
}

func TestOneHighMeasurementDoesNotLengthenAPart(t *testing.T) {
	rates := withRates(1.4*fast, fast, fast, fast, fast, fast, fast, fast)
	assert.InEpsilon(t, rates[1], rates[0], 0.05)
}

func TestASlowerCarrierCountsWithItsOwnRate(t *testing.T) {
	assert.InEpsilon(t, 0.7*fast, withRates(0.7*fast, fast, fast, fast)[0], 1e-9)
	assert.InEpsilonSlice(t, []float64{fast, 4 * fast}, withRates(fast, 4*fast), 1e-9)
}

// Beside small messages, chunks can be so short that they pass a shaper's bucket at once. A lane then seems hundreds of times faster than
// it is, and never has enough in flight to refute that.
func TestAFullCarrierCountsWithTheRateThatItHasShown(t *testing.T) {
	w := newNetwork(2)
	l := w.links[0]
	l.rate = rateEstimate{value: fast}
	l.transit.most = 1 / (300 * fast)
	w.priceBytes()
	assert.Greater(t, l.Outlook(w.now, 0, false).Rate, 100*fast)
	assert.InEpsilon(t, fast, l.Outlook(w.now, 0, true).Rate, 1e-9)
}
