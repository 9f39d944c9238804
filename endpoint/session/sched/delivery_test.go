package sched

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

// lose reports that the link loses percent of its packets.
func (w *network) lose(l *link, percent uint64) {
	for range 3 { // fewer samples would count as a burst
		l.Transmitted(w.now, 100, percent)
	}
}

func TestTheRateUnderLossIsThatOfCUBIC(t *testing.T) {
	for loss, measured := range map[uint64]float64{1: 47, 2: 38, 4: 27, 6: 20, 10: 5} {
		w, l := newPinged(1, ms/10)
		w.lose(l, loss)
		assert.InDelta(t, measured, l.lossyRate(50e6/8)*8/1e6, 5, "%d %% of loss on 50 Mbit/s", loss)
	}
}

func TestOfTwoStallingPathsOnlyAFarLossierOneIsAvoided(t *testing.T) {
	for loss, avoided := range map[uint64]bool{4: false, 15: true} {
		w, better := newPinged(2, ms/10)
		worse := w.links[1]
		w.lose(better, 3)
		w.lose(worse, loss)
		w.Review(w.now, 0)
		assert.Equal(t, avoided, worse.Finish(0)-better.Finish(0) > 0.01, "%d %% of loss against 3", loss)
	}
}
