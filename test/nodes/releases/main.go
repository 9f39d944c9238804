package main

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"railyard/internal/support/seeds"
	"railyard/test/nodes/releases/internal/judge"
	"railyard/test/nodes/releases/internal/program"
	"railyard/test/nodes/releases/internal/world"
)

type options struct {
	seeds          seeds.Range
	subject, dir   string
	table, against string
	releases       string
	repeat         int
	short          bool
	verbose, trace bool
}

func main() {
	var o options
	o.seeds.Flags(flag.CommandLine, 40)
	flag.StringVar(&o.subject, "subject", tree, "the release to judge, beside those before it")
	flag.StringVar(&o.releases, "releases", "", "the earlier releases that are peers and yardsticks, separated by commas (default all)")
	flag.StringVar(&o.dir, "dir", "", "keep the linked releases here, so that the next call starts sooner; calls must not overlap")
	flag.StringVar(&o.table, "table", "", "instead of seeds, run the cells whose names match this regular expression")
	flag.BoolVar(&o.short, "short", false, "with --table, leave out most cells that have a blip, a past or documents")
	flag.StringVar(&o.against, "against", "", "with --table, mark each cell that is worse than on these releases, separated by commas")
	flag.IntVar(&o.repeat, "repeat", 1, "run each program up to this often, until it fails")
	flag.BoolVar(&o.verbose, "v", false, "print every program, and what came of it")
	flag.BoolVar(&o.trace, "trace", false, "print every event of the subject's runs on standard error")
	flag.Parse()
	if flag.NArg() > 0 || o.repeat < 1 || (o.against != "" || o.short) && o.table == "" {
		flag.Usage()
		os.Exit(2)
	}
	if err := check(o); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// batch judges one release on a list of programs.
type batch struct {
	options
	*runner
	earlier []string

	tally  judge.Tally
	failed []string
	faults map[judge.Fault][]string // the programs that show each

	withoutPast map[program.Cell][]judge.Figures
	comparisons []*comparison // with each release of --against
}

// programs returns the selected programs, and what they are called.
func (o options) programs() (list []*program.Program, noun string, err error) {
	if o.table != "" {
		list, err = cells(o.table, o.short)
		return list, "cells", err
	}
	for seed := range o.seeds.All() {
		list = append(list, program.Generate(seed))
	}
	return list, "seeds", nil
}

func check(o options) error {
	programs, noun, err := o.programs()
	if err != nil {
		return err
	}
	if o.dir == "" {
		scratch, err := os.MkdirTemp("", "releases")
		if err != nil {
			return err
		}
		defer os.RemoveAll(scratch)
		o.dir = scratch
	}
	b, err := newBatch(o, programs)
	if err != nil {
		return err
	}
	if o.table != "" {
		printRow("", judge.Heading)
	}
	began := time.Now()
	for i, p := range programs {
		if i > 0 && o.seeds.Over(began) {
			programs = programs[:i]
			break
		}
		if err := b.try(p); err != nil {
			return err
		}
	}
	fmt.Printf("%s beside %v: %d of %d %s clean, in %v of CPU\n%v\n",
		o.subject, b.earlier, len(programs)-len(b.failed), len(programs), noun, b.cpu.Round(time.Second), b.tally)
	for _, c := range b.comparisons {
		c.printSummary()
	}
	for _, fault := range slices.Sorted(maps.Keys(b.faults)) {
		fmt.Printf("%s: %s %v\n", fault, noun, b.faults[fault])
	}
	if len(b.failed) > 0 {
		return fmt.Errorf("failed %s: %v", noun, b.failed)
	}
	return nil
}

func newBatch(o options, programs []*program.Program) (*batch, error) {
	dir, err := filepath.Abs(o.dir)
	if err != nil {
		return nil, err
	}
	root, err := command(".", "git", "rev-parse", "--show-toplevel")
	if err != nil {
		return nil, err
	}
	releases, err := listReleases(root)
	if err != nil {
		return nil, err
	}
	b := &batch{options: o, faults: make(map[judge.Fault][]string), withoutPast: make(map[program.Cell][]judge.Figures)}
	b.earlier, err = o.partners(releases)
	if err != nil {
		return nil, err
	}
	for _, release := range commaList(o.against) {
		b.comparisons = append(b.comparisons, b.newComparison(release))
	}
	b.runner, err = newRunner(root, dir, releases, b.needed(programs))
	return b, err
}

// try runs a program, and prints the first finding of each kind.
func (b *batch) try(p *program.Program) error {
	partner := b.partner(p)
	var found []judge.Finding
	for run := 0; run < b.repeat && len(found) == 0; run++ {
		var err error
		found, err = b.judge(p, partner)
		if err != nil {
			return err
		}
	}
	if len(found) == 0 {
		return nil
	}
	if !b.verbose && p.Cell == nil {
		fmt.Println(p)
	}
	b.failed = append(b.failed, p.Name())
	mix := b.subject
	if p.Mixed() || p.Timed {
		mix += " beside " + partner
	}
	for len(found) > 0 {
		first, before := found[0], len(found)
		found = slices.DeleteFunc(found, func(f judge.Finding) bool { return f.Fault == first.Fault })
		b.faults[first.Fault] = append(b.faults[first.Fault], p.Name())
		fmt.Printf("    FAIL %s, %s, %s (%d×): %s\n", p.Name(), mix, first.Fault, before-len(found), first.Text)
	}
	return nil
}

func (b *batch) judge(p *program.Program, partner string) ([]judge.Finding, error) {
	before := b.cpu
	h, err := b.run(world.Order{Program: p, Subject: b.subject, Partner: partner, Trace: b.trace})
	if err != nil {
		return nil, err
	}
	found, tally := judge.Contract(p, h, partner)
	b.tally.Add(tally)
	if p.Timed {
		yardstick, err := b.run(world.Order{Program: p, Subject: partner})
		if err != nil {
			return nil, err
		}
		found = append(found, judge.Throughput(p, h, yardstick)...)
	}
	if b.verbose {
		fmt.Printf("%v\n  ended at %v, after %v of CPU: %v\n", p, h.End.Round(time.Second), (b.cpu - before).Round(time.Millisecond), tally)
	}
	if p.Cell == nil {
		return found, nil
	}
	differences, err := b.judgePast(p, h)
	if err != nil {
		return nil, err
	}
	return append(found, differences...), b.printFigures(p, h)
}
