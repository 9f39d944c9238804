package main

import (
	"fmt"
	"slices"
	"strconv"

	"railyard/bench/internal/bars"
)

// plottedCallers are the numbers of callers at which small puts and gets are measured.
var plottedCallers = []float64{1, 2, 4, 8, 16, 64, 512}

// callersChart plots the rate of small puts and gets against the number of callers.
func callersChart(lines []bars.Line) (chart, error) {
	c := chart{title: "Puts and gets of 4 KiB by the number of callers, two rails over loopback", unit: "k/s", xs: plottedCallers,
		label: func(i int) string { return strconv.Itoa(int(plottedCallers[i])) }}
	for _, op := range []string{"put", "get"} {
		mine, theirs := series{"Railyard, " + op, ourColor, op == "get", nil}, series{"multiplexer, " + op, theirColor, op == "get", nil}
		for _, n := range plottedCallers {
			load := fmt.Sprintf("%s4k x%g", op, n)
			i := slices.IndexFunc(lines, func(l bars.Line) bool { return l.Load == load })
			if i < 0 {
				return c, fmt.Errorf("--callers-svg needs the row %q", load)
			}
			mine.values, theirs.values = append(mine.values, lines[i].Values[0]/1e3), append(theirs.values, lines[i].Values[1]/1e3)
		}
		c.series = append(c.series, mine, theirs)
	}
	return c, nil
}
