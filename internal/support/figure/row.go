package figure

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// The marks begin a line of a report. .ci/driver repeats such lines at the end.
const (
	// Worse marks a figure that is at least 15 % worse than the earlier one.
	Worse = "WORSE"
	// Miss marks a figure that misses its limit in at least half of the runs, or that the new build lacks.
	Miss = "MISS"
)

const worseRatio = 1.15

// Row is one figure in several runs of two builds. The runs with the same index were made in turn.
type Row struct{ Old, New []Figure }

// Ratios returns, for each pair of runs, how many times as costly or as slow the new build is.
func (r Row) Ratios() (ratios []float64) {
	for i := range min(len(r.Old), len(r.New)) {
		noise := r.New[i].Noise
		before, after := max(r.Old[i].Value, noise), max(r.New[i].Value, noise)
		switch {
		case before == after: // also if both are 0
			ratios = append(ratios, 1)
		case r.New[i].Rate:
			ratios = append(ratios, before/after)
		default:
			ratios = append(ratios, after/before)
		}
	}
	return ratios
}

// String returns the row's marks, name and medians. One of the builds must have the figure.
func (r Row) String() string {
	var marks []string
	var notes string
	if ratios := r.Ratios(); ratios != nil {
		ratio := median(ratios)
		notes = fmt.Sprintf("  cost × %.2f", ratio)
		if ratio >= worseRatio {
			marks = append(marks, Worse)
		}
	}
	var limits []float64
	missed := 0
	for _, f := range r.New {
		limits = append(limits, f.Limit)
		if !f.meetsLimit() {
			missed++
		}
	}
	if 2*missed >= len(r.New) {
		marks = append(marks, Miss)
	}
	if limits != nil && median(limits) != 0 {
		notes += "  limit " + format(median(limits))
	}
	return fmt.Sprintf("%-10s %-56s old %9s  new %9s%s", strings.Join(marks, " "), slices.Concat(r.New, r.Old)[0].Name,
		medianValue(r.Old), medianValue(r.New), notes)
}

func medianValue(runs []Figure) string {
	if len(runs) == 0 {
		return "none"
	}
	var values []float64
	for _, f := range runs {
		values = append(values, f.Value)
	}
	return format(median(values))
}

func median(values []float64) float64 {
	sorted := slices.Sorted(slices.Values(values))
	return (sorted[(len(sorted)-1)/2] + sorted[len(sorted)/2]) / 2
}

func format(value float64) string {
	if value >= 1000 {
		return strconv.FormatFloat(value, 'f', 0, 64)
	}
	return strconv.FormatFloat(value, 'g', 3, 64)
}
