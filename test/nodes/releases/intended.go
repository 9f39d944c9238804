package main

import (
	"regexp"

	"railyard/test/nodes/releases/internal/judge"
	"railyard/test/nodes/releases/internal/program"
)

// intention allows one figure of some cells to be worse than on one release.
type intention struct {
	// cells is a regular expression for the whole name of a cell, without its past.
	cells   string
	figure  judge.Figure
	release string
	// reason names the rule or the accepted cost from which the difference follows.
	reason string
}

// intended lists the differences from the last release that do not fail the table.
var intended []intention

func (i intention) allows(c program.Cell, figure judge.Figure, release string) bool {
	c.Past = program.NoPast
	return i.figure == figure && i.release == release && regexp.MustCompile("^(?:"+i.cells+")$").MatchString(c.String())
}
