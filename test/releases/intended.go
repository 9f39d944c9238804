package main

import (
	"regexp"

	"railyard/test/releases/internal/judge"
	"railyard/test/releases/internal/program"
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
var intended = []intention{
	{cells: "server/(stopped|restarted)/.*/documents", figure: judge.NeighborGap, release: "v0.10.0",
		reason: "principle 5: the client's Shutdown finishes its workers' documents, which v0.10.0 lost. Meanwhile its whole burst " +
			"of calls reaches the actor that the neighbor calls too, as in the cell without trouble"},
	{cells: "splitter/hung/restarts-early/documents", figure: judge.Failed, release: "v0.10.0",
		reason: "principle 5: Shutdown finishes the workers' documents, which v0.10.0 lost. The parser gets one more archive, " +
			"whose parts for the hung peer are reported"},
}

func (i intention) excuses(c program.Cell, figure judge.Figure, release string) bool {
	c.Past = program.NoPast
	return i.figure == figure && i.release == release && regexp.MustCompile("^(?:"+i.cells+")$").MatchString(c.String())
}
