package main

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"railyard/test/releases/internal/history"
	"railyard/test/releases/internal/judge"
	"railyard/test/releases/internal/program"
	"railyard/test/releases/internal/world"
)

// cells returns the programs of the table whose names match a regular expression, or only those in its short form.
func cells(pattern string, short bool) (programs []*program.Program, _ error) {
	selected, err := regexp.Compile(pattern)
	if err != nil {
		return nil, fmt.Errorf("--table: %w", err)
	}
	for _, c := range program.Table() {
		if selected.MatchString(c.String()) && (!short || c.Short()) {
			programs = append(programs, c.Program())
		}
	}
	if programs == nil {
		return nil, fmt.Errorf("--table %q matches no cell; they have names like %v", pattern, program.Table()[0])
	}
	return programs, nil
}

func printRow(name, columns string) { fmt.Printf("%-55s %s\n", name, columns) }

// judgePast compares a cell that has a past with the same cell without one, which it runs unless it has done so.
func (b *batch) judgePast(p *program.Program, h *history.History) ([]judge.Finding, error) {
	c, figures := *p.Cell, judge.MeasureBetweenOutages(p, h)
	if c.Past == program.NoPast {
		b.withoutPast[c] = figures
		return nil, nil
	}
	c.Past = program.NoPast
	if _, known := b.withoutPast[c]; !known {
		plain, err := b.run(world.Order{Program: c.Program(), Subject: b.subject})
		if err != nil {
			return nil, err
		}
		b.withoutPast[c] = judge.MeasureBetweenOutages(p, plain)
	}
	return judge.Sameness(figures, b.withoutPast[c]), nil
}

// printFigures prints a cell's figures, and those that are worse than on each release of --against.
func (b *batch) printFigures(p *program.Program, h *history.History) error {
	figures := judge.Measure(h)
	printRow(p.Name(), figures.String())
	for release := range strings.FieldsFuncSeq(b.against, func(r rune) bool { return r == ',' }) {
		if !slices.Contains(b.earlier, release) {
			return fmt.Errorf("--against %q is not among %v", release, b.earlier)
		}
		theirs, err := b.run(world.Order{Program: p, Subject: release})
		if err != nil {
			return err
		}
		if worse := figures.WorseThan(judge.Measure(theirs)); worse != nil {
			fmt.Printf("    %s is worse than on %s: %s\n", p.Name(), release, strings.Join(worse, ", "))
		}
	}
	return nil
}
