package main

import (
	"fmt"
	"regexp"
	"time"

	"railyard/internal/support/figure"
	"railyard/test/nodes/releases/internal/history"
	"railyard/test/nodes/releases/internal/judge"
	"railyard/test/nodes/releases/internal/program"
	"railyard/test/nodes/releases/internal/world"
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

// samples is how often a cell may run with and without its past, or on each of two releases. Some cells have two results, by whether a
// waiting send or Shutdown is scheduled first. What a node remembers shows in every run, and so does a regression.
const samples = 8

// judgePast checks that a cell with a past has a result that it also has without one.
func (b *batch) judgePast(p *program.Program, h *history.History) ([]judge.Finding, error) {
	with, plain := []judge.Figures{judge.MeasureBetweenOutages(p, h)}, *p.Cell
	if plain.Past == program.NoPast {
		b.withoutPast[plain] = with
		return nil, nil
	}
	plain.Past = program.NoPast
	for n := 1; ; n++ {
		without, err := b.sample(plain, b.withoutPast[plain], n)
		if err != nil {
			return nil, err
		}
		b.withoutPast[plain] = without
		with, err = b.sample(*p.Cell, with, n)
		if err != nil {
			return nil, err
		}
		if found := judge.Sameness(with, without); found == nil || n == samples {
			return found, nil
		}
	}
}

// sample runs a cell until there are the figures of n runs.
func (b *batch) sample(c program.Cell, runs []judge.Figures, n int) ([]judge.Figures, error) {
	for p := c.Program(); len(runs) < n; {
		h, err := b.run(world.Order{Program: p, Subject: b.subject})
		if err != nil {
			return nil, err
		}
		runs = append(runs, judge.MeasureBetweenOutages(p, h))
	}
	return runs, nil
}

// measure runs a cell once on a release, and returns its figures and the CPU time that it took.
func (b *batch) measure(c program.Cell, release string) (judge.Figures, time.Duration, error) {
	before := b.cpu
	h, err := b.run(world.Order{Program: c.Program(), Subject: release})
	if err != nil {
		return judge.Figures{}, 0, err
	}
	return judge.Measure(h), b.cpu - before, nil
}

// printFigures prints a cell's figures above those of each release of --against, and marks the cell if it is worse.
func (b *batch) printFigures(p *program.Program, h *history.History) error {
	ours, plain := judge.Measure(h), *p.Cell
	plain.Past = program.NoPast
	printRow(p.Name(), ours.String())
	for _, c := range b.comparisons {
		worse, err := c.judge(*p.Cell, ours)
		if err != nil {
			return err
		}
		if theirs := c.known[plain]; theirs != nil { // --table may select a cell with a past alone
			printRow("  "+c.release, theirs[0].String())
		}
		if worse != nil {
			fmt.Printf("%s %s, against %s in each of %d runs: %v\n", figure.Worse, p.Name(), c.release, samples, worse)
		}
	}
	return nil
}
