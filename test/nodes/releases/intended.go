package main

import (
	"regexp"

	"railyard/test/nodes/releases/internal/judge"
	"railyard/test/nodes/releases/internal/program"
)

// intention allows one figure of some cells to be worse than on one release, up to a bound.
type intention struct {
	// cells is a regular expression for the whole name of a cell, without its past.
	cells   string
	figure  judge.Figure
	release string
	// worst is the worst value that the figure may have: the lowest of processed, and the highest of the others. Times are in seconds.
	worst float64
	// reason names the rule or the accepted cost from which the difference follows.
	reason string
}

// intended lists the differences from the last release that the report does not mark.
var intended []intention

func (i intention) allows(c program.Cell, d judge.Difference, release string) bool {
	c.Past = program.NoPast
	bounded := d.Is <= i.worst
	if d.Figure == judge.Processed {
		bounded = i.worst > 0 && d.Is >= i.worst
	}
	return bounded && i.figure == d.Figure && i.release == release &&
		regexp.MustCompile("^(?:"+i.cells+")$").MatchString(c.String())
}
