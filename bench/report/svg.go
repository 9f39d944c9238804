package main

import (
	"fmt"
	"math"
	"os"
	"strings"
)

// The picture's measures, in pixels.
const (
	width, height          = 860, 420
	left, right, top, foot = 100, 30, 50, 40
)

// chart is a plot whose axes are both logarithmic.
type chart struct {
	title, unit string
	xs          []float64
	// label returns the text under the i-th of xs, or "" for none.
	label  func(i int) string
	series []series
}

// series has a value for each of the chart's xs. One that is 0 was not measured, and leaves a gap.
type series struct {
	name, color string
	dashed      bool
	values      []float64
}

// The colors of Railyard and of what it is compared with.
const ourColor, theirColor = "#0b6e4f", "#b8480d"

func (c chart) save(file string) error {
	if err := os.WriteFile(file, []byte(c.svg()), 0o644); err != nil {
		return fmt.Errorf("cannot write the plot: %w", err)
	}
	return nil
}

// span returns the powers of ten at the foot and at the top.
func (c chart) span() (low, high float64) {
	low, high = math.Inf(1), 1
	for _, s := range c.series {
		for _, v := range s.values {
			if v > 0 {
				low, high = min(low, v), max(high, v)
			}
		}
	}
	return math.Pow(10, math.Floor(math.Log10(min(low, high/10)))), math.Pow(10, math.Ceil(math.Log10(high)))
}

func (c chart) svg() string {
	low, high := c.span()
	x := func(i int) float64 {
		return left + (width-left-right)*math.Log(c.xs[i]/c.xs[0])/math.Log(c.xs[len(c.xs)-1]/c.xs[0])
	}
	y := func(v float64) float64 { return height - foot - (height-top-foot)*math.Log(v/low)/math.Log(high/low) }
	var b strings.Builder
	fmt.Fprintf(&b, `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %d %d" `, width, height)
	b.WriteString(`font-family="sans-serif" font-size="13">` + "\n")
	fmt.Fprintf(&b, `<rect width="%d" height="%d" fill="white"/>`+"\n", width, height)
	fmt.Fprintf(&b, `<text x="%d" y="24" font-size="16">%s</text>`+"\n", left, c.title)
	const grid = `<line x1="%.1f" y1="%.1f" x2="%.1f" y2="%.1f" stroke="#ddd"/><text x="%.1f" y="%.1f" text-anchor="%s">%s</text>` + "\n"
	for v := low; v <= high*1.01; v *= 10 {
		text := fmt.Sprintf("%g %s", v, c.unit)
		fmt.Fprintf(&b, grid, float64(left), y(v), float64(width-right), y(v), float64(left-8), y(v)+4, "end", text)
	}
	for i := range c.xs {
		if text := c.label(i); text != "" {
			fmt.Fprintf(&b, grid, x(i), float64(top), x(i), float64(height-foot), x(i), float64(height-foot+20), "middle", text)
		}
	}
	for k, s := range c.series {
		step, path, style := "M", "", `fill="none" stroke-width="2" stroke="`+s.color+`"`
		for i, v := range s.values {
			if v > 0 {
				path, step = path+fmt.Sprintf("%s%.1f %.1f", step, x(i), y(v)), "L"
			} else {
				step = "M"
			}
		}
		if s.dashed {
			style += ` stroke-dasharray="6 4"`
		}
		keyX, keyY := width-right-190, height-foot-20*(len(c.series)-k)
		fmt.Fprintf(&b, `<path d="%s M%d %dh30" %s/><text x="%d" y="%d">%s</text>`+"\n", path, keyX, keyY, style, keyX+38, keyY+4, s.name)
	}
	return b.String() + "</svg>\n"
}
