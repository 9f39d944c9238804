package main

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"railyard/bench/internal/bars"
)

// TestRowsAreWhole: every row has a bar, and its name is not another's.
func TestRowsAreWhole(t *testing.T) {
	seen := map[string]bool{}
	for _, r := range rows() {
		assert.False(t, seen[r.Load], r.Load)
		seen[r.Load] = true
		assert.NotEmpty(t, r.Bars, r.Load)
		for _, b := range r.Bars {
			assert.Contains(t, append([]string{bars.UCX, bars.UCXErrors, bars.Reference}, contenders...), b.Against.Contender, r.Load)
		}
	}
}

func TestCurve(t *testing.T) {
	points := []point{
		{Size: 8, Ours: 10, Raw: 5}, {Size: 16, Ours: 20, Raw: 10, Step: 2}, {Size: 32, Ours: 17, Raw: 20, Step: 0.85}, {Size: 64, Ours: 40, Raw: 40, Step: 2},
	}
	at, ratio := cliff(points)
	assert.Equal(t, int64(32), points[at].Size)
	assert.InDelta(t, 0.85, ratio, 1e-9)
	assert.True(t, curveLine(points).OK)
	points[3].Step = 0
	assert.False(t, curveLine(points).OK, "a size that failed is a cliff")
	svg := sizesChart(points).SVG()
	assert.Equal(t, 2, strings.Count(svg, "<path d=\"M"))
	assert.Contains(t, svg, "8 B")
	assert.NotContains(t, svg, "NaN")
	_, err := json.Marshal(points)
	require.NoError(t, err)
}

func TestCallersChartNeedsItsRows(t *testing.T) {
	var lines []bars.Line
	for _, r := range rows() {
		lines = append(lines, bars.Line{Load: r.Load, Values: [2]float64{2e4, 1e4}})
	}
	c, err := callersChart(lines)
	require.NoError(t, err)
	assert.Equal(t, 4, strings.Count(c.SVG(), `<path d="M`))
	assert.NotContains(t, c.SVG(), "NaN")
	_, err = callersChart(nil)
	require.ErrorContains(t, err, "put4k x1")
}

func TestWideChartNeedsItsRows(t *testing.T) {
	var lines []bars.Line
	for _, r := range wideRows() {
		lines = append(lines, bars.Line{Load: r.Load, Values: [2]float64{190, 20}})
	}
	c, err := wideChart(lines)
	require.NoError(t, err)
	assert.Equal(t, 4, strings.Count(c.SVG(), `<path d="M`))
	assert.Contains(t, c.SVG(), ">200 MB/s<")
	assert.NotContains(t, c.SVG(), "NaN")
	_, err = wideChart(nil)
	require.ErrorContains(t, err, "wide put x1, 2 NICs")
}
