package main

import (
	"fmt"
	"math"
	"strings"
	"time"

	"railyard/test/internal/steergen"
)

// verdict is the judgment of one phase of a seed.
type verdict struct {
	outcome
	// ofSum has the parts of the sum of plain TCP that its bulk loads have reached.
	ofSum []float64
	notes []string
	// missed names the references against which it is below a floor.
	missed []string
}

func (v *verdict) note(reference string, ok bool, format string, args ...any) {
	if v.notes = append(v.notes, fmt.Sprintf(format, args...)); !ok {
		v.missed = append(v.missed, reference)
	}
}

// compare judges the rates, and the latency of the calls, against another run of the same loads.
func (v *verdict) compare(name string, other outcome) {
	ratio, gain := math.Inf(1), 0.0
	for way, rate := range other.Rates {
		if rate > 0 {
			ratio, gain = min(ratio, v.Rates[way]/rate), max(gain, v.Rates[way]/rate)
		}
	}
	if ratio < steergen.PeerFloor && gain > 1/steergen.PeerFloor { // its replies now wait behind more data
		v.note(name+", with a gain in the other direction", false, "%.2f of %s (%.2f the other way)", ratio, name, gain)
	} else {
		v.note(name, ratio >= steergen.PeerFloor, "%.2f of %s", ratio, name)
	}
	if other.P99 > 0 && v.P99 > 2*other.P99+time.Millisecond {
		v.note("the p99 of "+name, v.P99 <= 2*other.P99+5*time.Millisecond, "(p99 %v there)", other.P99.Round(time.Microsecond))
	}
}

func (v *verdict) String() string {
	word := "ok  "
	if len(v.missed) > 0 {
		word = "MISS"
	}
	return word + " " + strings.Join(v.notes, ", ")
}

// judgeSite runs a site, and compares it with plain TCP and with itself without its slowest rail.
func judgeSite(s steergen.Site, verbose bool) (verdicts []verdict) {
	window := siteWindow(s)
	sums := siteSums(s, window)
	var without []outcome
	if less, ok := s.WithoutSlowest(); ok {
		without = playSite(less, window, false)
	}
	for phase, got := range playSite(s, window, verbose) {
		v := verdict{outcome: got}
		v.note("", true, "%.2f + %.2f Gbit/s, p99 %v",
			got.Rates[0]/steergen.Gbit, got.Rates[1]/steergen.Gbit, got.P99.Round(time.Microsecond))
		for way, sum := range sums[phase] {
			if part := got.Rates[way] / sum; sum > 0 {
				v.ofSum = append(v.ofSum, part)
				v.note("the sum", part >= steergen.SumFloor, "%.2f of the sum", part)
			}
		}
		if without != nil {
			v.compare("fewer rails", without[phase])
		}
		verdicts = append(verdicts, v)
	}
	return verdicts
}

// judgeSlow runs a slow network, and compares it with plain TCP and with its best rail alone.
func judgeSlow(s steergen.Scenario, window time.Duration, verbose bool) (verdicts []verdict) {
	for _, p := range judge(s, window, verbose) {
		v := verdict{outcome: p.got.outcome()}
		if v.note("the best rail", p.meets(), "%v", p); p.sum > 0 {
			v.ofSum = []float64{p.ofSum()}
		}
		verdicts = append(verdicts, v)
	}
	return verdicts
}

func (r result) outcome() outcome { return outcome{Rates: [2]float64{r.PerSecond}, P99: r.P99} }
