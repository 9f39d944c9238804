package main

import (
	"fmt"
	"slices"
	"time"

	"railyard/test/nodes/releases/internal/judge"
	"railyard/test/nodes/releases/internal/program"
)

// comparison judges the subject's figures by those of an earlier release.
type comparison struct {
	subject, release string
	intended         []intention
	// measure runs a cell once on a release, and returns its figures and the CPU time that it took.
	measure func(c program.Cell, release string) (judge.Figures, time.Duration, error)

	// known holds the release's figures of the cells without a past.
	known map[program.Cell][]judge.Figures

	runs     int
	cpu      time.Duration
	suspects int
	allowed  map[intention][]string // the cells that have needed each entry
}

func (b *batch) newComparison(release string) *comparison {
	return &comparison{subject: b.subject, release: release, intended: intended, measure: b.measure,
		known: make(map[program.Cell][]judge.Figures), allowed: make(map[intention][]string)}
}

// judge returns the differences if each of the subject's runs of a cell is worse than each of the release's. Goroutines are scheduled
// anew in every run, so a suspect cell is repeated on both sides, up to samples times.
func (c *comparison) judge(cell program.Cell, first judge.Figures) ([]judge.Difference, error) {
	// A past must not change the figures, so the release need not run a cell with one unless that is suspect.
	plain := cell
	plain.Past = program.NoPast
	ours, theirs := []judge.Figures{first}, slices.Clone(c.known[plain])
	for round := 0; ; round++ {
		if round > 0 || theirs == nil {
			figures, err := c.run(cell, c.release)
			if err != nil {
				return nil, err
			}
			theirs = append(theirs, figures)
		}
		if cell == plain {
			c.known[plain] = theirs
		}
		worse, allowed := c.closest(cell, ours, theirs)
		if worse == nil {
			c.noteAllowed(cell, allowed)
			return nil, nil
		}
		if round == 0 {
			c.suspects++
		}
		if len(ours) == samples {
			return worse, nil
		}
		figures, err := c.run(cell, c.subject)
		if err != nil {
			return nil, err
		}
		ours = append(ours, figures)
	}
}

func (c *comparison) run(cell program.Cell, release string) (judge.Figures, error) {
	figures, cpu, err := c.measure(cell, release)
	c.runs++
	c.cpu += cpu
	return figures, err
}

// closest returns the differences of the pair of runs that has the fewest without an entry.
func (c *comparison) closest(cell program.Cell, ours, theirs []judge.Figures) (worse, allowed []judge.Difference) {
	for _, our := range ours {
		for _, their := range theirs {
			var with, without []judge.Difference
			for _, d := range our.WorseThan(their) {
				if c.entry(cell, d) < 0 {
					without = append(without, d)
				} else {
					with = append(with, d)
				}
			}
			if without == nil {
				return nil, with
			}
			if worse == nil || len(without) < len(worse) {
				worse, allowed = without, with
			}
		}
	}
	return worse, allowed
}

// entry returns the index of the entry that allows a difference, or -1.
func (c *comparison) entry(cell program.Cell, d judge.Difference) int {
	return slices.IndexFunc(c.intended, func(i intention) bool { return i.allows(cell, d, c.release) })
}

func (c *comparison) noteAllowed(cell program.Cell, differences []judge.Difference) {
	for _, d := range differences {
		i := c.intended[c.entry(cell, d)]
		c.allowed[i] = append(c.allowed[i], cell.String())
		fmt.Printf("    %v is worse than on %s, as intended: %v\n", cell, c.release, d)
	}
}

// printSummary prints what the comparison has cost, and which cells have needed each of the release's entries.
func (c *comparison) printSummary() {
	fmt.Printf("against %s: %d suspect cells were repeated; the comparison added %d runs, and %v of CPU\n",
		c.release, c.suspects, c.runs, c.cpu.Round(time.Second))
	for _, i := range c.intended {
		if i.release == c.release {
			fmt.Printf("intended: %s in cells %v: %s\n", i.figure, c.allowed[i], i.reason)
		}
	}
}
