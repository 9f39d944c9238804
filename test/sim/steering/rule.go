package steering

import (
	"fmt"
	"io"
	"maps"
	"slices"
)

// The rule for a run of seeds. It is the same for each reference.
const (
	// medianFloor is the least median of the ratios to a reference.
	medianFloor = 0.95
	// usualFloor is the ratio that all measurements must reach, except for allowedPercent.
	usualFloor = 0.8
	// hardFloor is the ratio that every measurement must reach.
	hardFloor = 0.5
	// allowedPercent of the measurements may miss usualFloor, or a bound on latency or shares. A short run of TCP has that much luck:
	// one early loss can halve its rate.
	allowedPercent = 2
)

// tally collects the verdicts of a run.
type tally struct {
	ratios  map[string][]float64 // by reference
	bounds  map[string]count
	starved int
}

// count is in how many measurements a kind of bound was checked, and missed.
type count struct{ checked, missed int }

func (c count) allowed() bool { return 100*c.missed <= allowedPercent*c.checked }

func newTally() *tally {
	return &tally{ratios: make(map[string][]float64), bounds: make(map[string]count)}
}

func (t *tally) add(v verdict) {
	for reference, ratios := range v.ratios {
		t.ratios[reference] = append(t.ratios[reference], ratios...)
	}
	for name, met := range v.bounds {
		c := t.bounds[name]
		c.checked++
		if !met {
			c.missed++
		}
		t.bounds[name] = c
	}
	if v.Starved {
		t.starved++
	}
}

// judge prints a line for each reference and bound, and reports whether all meet the rule.
func (t *tally) judge(out io.Writer) bool {
	passed := true
	line := func(ok bool, format string, args ...any) {
		word := "ok  "
		if !ok {
			word, passed = "FAIL", false
		}
		fmt.Fprintln(out, word, fmt.Sprintf(format, args...))
	}
	for _, reference := range slices.Sorted(maps.Keys(t.ratios)) {
		ratios := slices.Sorted(slices.Values(t.ratios[reference]))
		least, median := ratios[0], ratios[len(ratios)/2]
		below, _ := slices.BinarySearch(ratios, usualFloor)
		line(median >= medianFloor && least >= hardFloor && count{len(ratios), below}.allowed(),
			"against %s: median %.2f, least %.2f, %d of %d below %.1f", reference, median, least, below, len(ratios), usualFloor)
	}
	for _, name := range slices.Sorted(maps.Keys(t.bounds)) {
		c := t.bounds[name]
		line(c.allowed(), "%s: %d of %d missed", name, c.missed, c.checked)
	}
	line(t.starved == 0, "calls starved in %d measurements", t.starved)
	return passed
}
