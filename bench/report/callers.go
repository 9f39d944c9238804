package main

import (
	"fmt"
	"slices"
	"strconv"

	"railyard/bench/internal/bars"
	"railyard/bench/internal/plot"
)

// plottedCallers are the numbers of callers at which small puts and gets are measured.
var plottedCallers = []float64{1, 2, 4, 8, 16, 64, 512}

// callersChart plots the rate of small puts and gets against the number of callers.
func callersChart(lines []bars.Line) (plot.Chart, error) {
	c := plot.Chart{Title: "Puts and gets of 4 KiB by the number of callers, two rails over loopback", Unit: "k/s", Xs: plottedCallers,
		Label: func(i int) string { return strconv.Itoa(int(plottedCallers[i])) }}
	for _, op := range []string{"put", "get"} {
		mine := plot.Series{Name: "Railyard, " + op, Color: plot.OurColor, Dashed: op == "get"}
		theirs := plot.Series{Name: "multiplexer, " + op, Color: plot.TheirColor, Dashed: op == "get"}
		for _, n := range plottedCallers {
			load := fmt.Sprintf("%s4k x%g", op, n)
			i := slices.IndexFunc(lines, func(l bars.Line) bool { return l.Load == load })
			if i < 0 {
				return c, fmt.Errorf("--callers-svg needs the row %q", load)
			}
			mine.Values, theirs.Values = append(mine.Values, lines[i].Values[0]/1e3), append(theirs.Values, lines[i].Values[1]/1e3)
		}
		c.Series = append(c.Series, mine, theirs)
	}
	return c, nil
}
