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
var intended = []intention{
	{"master/restarted/[^/]+(/documents)?", judge.Failed, "v0.12.0",
		"Shutdown has the worker handle its mailbox, so the results that it can no longer send fail; that release hid those jobs"},
	{"master/cut-off/restarts-early/documents", judge.Failed, "v0.12.0", blockedBurst},
	{"master/cut-off/restarts-early/documents", judge.Processed, "v0.12.0", blockedBurst},
	{"master/slow-link/restarts-late/documents", judge.Failed, "v0.12.0",
		"principle 3: a put that begins 80 ms after its peer's Shutdown is refused, with a known outcome"},
}

const blockedBurst = "sentence 7: the rest of a blocked actor's burst is not pending, and fails as it does with bytes; " +
	"that release encoded documents later, so the actor offered all of them before the flush had begun"

func (i intention) allows(c program.Cell, figure judge.Figure, release string) bool {
	c.Past = program.NoPast
	return i.figure == figure && i.release == release && regexp.MustCompile("^(?:"+i.cells+")$").MatchString(c.String())
}
