// Package plot draws the charts of the manual as SVG.
package plot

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

// Chart is a plot whose axes are both logarithmic, unless Linear is set.
type Chart struct {
	Title, Unit string
	Xs          []float64
	// Label returns the text under the i-th of Xs, or "" for none.
	Label  func(i int) string
	Series []Series
	Linear bool
}

// Series has a value for each of the chart's Xs. One that is 0 was not measured, and leaves a gap.
type Series struct {
	Name, Color string
	Dashed      bool
	Values      []float64
}

// The colors of Railyard and of what it is compared with.
const (
	OurColor   = "#0b6e4f"
	TheirColor = "#b8480d"
)

// Save writes the chart to a file.
func (c Chart) Save(file string) error {
	if err := os.WriteFile(file, []byte(c.SVG()), 0o644); err != nil {
		return fmt.Errorf("cannot write the plot: %w", err)
	}
	return nil
}

// grid returns the values of the horizontal lines, from the foot to the top.
func (c Chart) grid() (lines []float64) {
	low, high := math.Inf(1), 1.0
	for _, s := range c.Series {
		for _, v := range s.Values {
			if v > 0 {
				low, high = min(low, v), max(high, v)
			}
		}
	}
	if c.Linear {
		step := math.Pow(10, math.Floor(math.Log10(high))) / 2
		for v := 0.0; v < high+step; v += step {
			lines = append(lines, v)
		}
		return lines
	}
	for power := math.Floor(math.Log10(min(low, high/10))); power <= math.Ceil(math.Log10(high)); power++ {
		lines = append(lines, math.Pow(10, power))
	}
	return lines
}

// position returns where v lies on an axis from low to high, from 0 to 1.
func (c Chart) position(v, low, high float64) float64 {
	if c.Linear {
		return (v - low) / (high - low)
	}
	return math.Log(v/low) / math.Log(high/low)
}

// SVG returns the picture.
func (c Chart) SVG() string {
	lines := c.grid()
	x := func(i int) float64 { return left + (width-left-right)*c.position(c.Xs[i], c.Xs[0], c.Xs[len(c.Xs)-1]) }
	y := func(v float64) float64 {
		return height - foot - (height-top-foot)*c.position(v, lines[0], lines[len(lines)-1])
	}
	var b strings.Builder
	fmt.Fprintf(&b, `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %d %d" `, width, height)
	b.WriteString(`font-family="sans-serif" font-size="13">` + "\n")
	fmt.Fprintf(&b, `<rect width="%d" height="%d" fill="white"/>`+"\n", width, height)
	fmt.Fprintf(&b, `<text x="%d" y="24" font-size="16">%s</text>`+"\n", left, c.Title)
	const grid = `<line x1="%.1f" y1="%.1f" x2="%.1f" y2="%.1f" stroke="#ddd"/><text x="%.1f" y="%.1f" text-anchor="%s">%s</text>` + "\n"
	for _, v := range lines {
		text := fmt.Sprintf("%g %s", v, c.Unit)
		fmt.Fprintf(&b, grid, float64(left), y(v), float64(width-right), y(v), float64(left-8), y(v)+4, "end", text)
	}
	for i := range c.Xs {
		if text := c.Label(i); text != "" {
			fmt.Fprintf(&b, grid, x(i), float64(top), x(i), float64(height-foot), x(i), float64(height-foot+20), "middle", text)
		}
	}
	for k, s := range c.Series {
		step, path, style := "M", "", `fill="none" stroke-width="2" stroke="`+s.Color+`"`
		for i, v := range s.Values {
			if v > 0 {
				path, step = path+fmt.Sprintf("%s%.1f %.1f", step, x(i), y(v)), "L"
			} else {
				step = "M"
			}
		}
		if s.Dashed {
			style += ` stroke-dasharray="6 4"`
		}
		keyX, keyY := width-right-190, height-foot-20*(len(c.Series)-k)
		fmt.Fprintf(&b, `<path d="%s M%d %dh30" %s/><text x="%d" y="%d">%s</text>`+"\n", path, keyX, keyY, style, keyX+38, keyY+4, s.Name)
	}
	return b.String() + "</svg>\n"
}
