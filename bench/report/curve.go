package main

import (
	"context"
	"fmt"
	"math"
	"time"

	"railyard/bench/internal/bars"
	"railyard/bench/internal/cell"
	"railyard/bench/internal/plot"
)

// The curve: bandwidth of puts over their size, each size the double of the one before.
const (
	curveName = "put curve"
	curveFrom = 8
	curveTo   = 1 << 30
	slowest   = 1e9 // bytes a second that large puts are given time for
	enough    = 6   // of them
)

// curve measures, and draws where a file is given.
type curve struct{ svg string }

func (c *curve) extra() *bars.Extra {
	return &bars.Extra{
		Load:       curveName,
		Contenders: []string{ours, raw},
		Wanted:     func() bool { return c.svg != "" },
		Measure:    c.measure,
	}
}

// point is one size of the curve, in 10^6 bytes a second; 0 where that failed.
type point struct {
	Size int64   `json:"size"`
	Ours float64 `json:"ours_MBps"`
	Raw  float64 `json:"raw_MBps"`
	Step float64 `json:"to_half_the_size"` // of ours, to that of the point before in the same round; 0 where one of them failed
}

// curveSpec keeps about as many bytes under way at every size.
func curveSpec(size int64) cell.Spec {
	const underWay, most, least = 32 << 20, 256, 2
	return cell.Spec{Load: cell.Put, Size: size, Window: int(min(most, max(least, underWay/size))), Rails: 1}
}

// long is how long a size is measured.
func long(size int64, row time.Duration) time.Duration {
	return max(row/2, time.Duration(float64(size)*enough/slowest*float64(time.Second)))
}

// measure goes through all sizes round by round, each for half of the time that a row has, or for a few operations.
func (c *curve) measure(ctx context.Context, b *bars.Books, o bars.Options) ([]bars.Line, any, error) {
	for round := range o.FigureRounds {
		fmt.Fprintf(b.Log, "%s, round %d of %d\n", curveName, round+1, o.FigureRounds)
		for size := int64(curveFrom); size <= curveTo; size *= 2 {
			sides := []bars.Side{side(ours, curveSpec(size)), side(raw, curveSpec(size))}
			if err := b.Round(ctx, sides, long(size, o.Time)); err != nil {
				return nil, nil, err
			}
		}
	}
	var points []point
	for size := int64(curveFrom); size <= curveTo; size *= 2 {
		here, before := side(ours, curveSpec(size)), side(ours, curveSpec(size/2))
		points = append(points, point{Size: size, Ours: known(b.Value(here, bars.Bandwidth)),
			Raw: known(b.Value(side(raw, curveSpec(size)), bars.Bandwidth)), Step: known(b.Ratio(here, before, bars.Bandwidth))})
	}
	if c.svg != "" {
		if err := sizesChart(points).Save(c.svg); err != nil {
			return nil, nil, err
		}
	}
	at, _ := cliff(points)
	line, size := curveLine(points), points[at].Size
	step := row(curveName, curveSpec(size), bars.Bandwidth, bars.Figure(ours, curveSpec(size/2)))
	line.Rounds = b.Lines([]bars.Row{step})[0].Rounds
	return []bars.Line{line}, points, nil
}

func sizesChart(points []point) plot.Chart {
	c := plot.Chart{Title: "Bandwidth of puts by their size, one rail over loopback", Unit: "MB/s", Label: func(i int) string {
		if i%3 != 0 {
			return ""
		}
		return cell.Bytes(points[i].Size)
	}}
	mine, theirs := plot.Series{Name: "Railyard", Color: plot.OurColor}, plot.Series{Name: "raw TCP", Color: plot.TheirColor}
	for _, p := range points {
		c.Xs, mine.Values, theirs.Values = append(c.Xs, float64(p.Size)), append(mine.Values, p.Ours), append(theirs.Values, p.Raw)
	}
	c.Series = []plot.Series{mine, theirs}
	return c
}

// known is 0 for what is not a number.
func known(v float64) float64 {
	if math.IsNaN(v) {
		return 0
	}
	return v
}

// curveLine reports the steepest drop.
func curveLine(points []point) bars.Line {
	i, ratio := cliff(points)
	here, before := points[i], points[i-1]
	bar := bars.Bar{}
	return bars.Line{
		Load: fmt.Sprintf("%s, %s to %s", curveName, cell.Bytes(points[0].Size), cell.Bytes(points[len(points)-1].Size)),
		Ours: fmt.Sprintf("%s at %s", bars.Megabytes(here.Ours), cell.Bytes(here.Size)), Against: "rails, half the size",
		Theirs: bars.Megabytes(before.Ours), Ratio: &ratio, Bar: bar.String(), OK: ratio > 0,
	}
}

// cliff finds the point that is slowest against the one before it, and the ratio of the two.
func cliff(points []point) (at int, ratio float64) {
	for i := 1; i < len(points); i++ { // a size that failed is as bad as can be
		if r := points[i].Step; at == 0 || r < ratio {
			at, ratio = i, r
		}
	}
	return at, ratio
}
