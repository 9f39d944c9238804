// Releases generates ordinary applications from seeds, and runs each on real nodes in virtual time: on the working tree, on every
// release since v0.2.0, and on old and new nodes mixed.
//
//	go run ./test/releases --seeds 500
//	go run ./test/releases --from 17 --seeds 1 -v --trace
//	go run ./test/releases --subject v0.3.0
//
// Each flow is judged twice. If its target and path are healthy, it must lose nothing and get half its fair share (ideal.go). And it
// must lose no more than in any earlier release, and be at most twice as slow (judge.go). exceptions.go lists what is not judged.
//
// A seed fixes the program, but not the scheduling of goroutines. A finding therefore counts only if it occurs in three runs in a row.
// The results of releases are kept in the user's cache directory.
package main

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"time"

	"railyard/test/releases/internal/program"
	"railyard/test/releases/internal/world"
)

type options struct {
	from, seeds    uint64
	subject, runs  string
	attempts       int
	verbose, trace bool
}

func main() {
	var o options
	flag.Uint64Var(&o.from, "from", 1, "first seed")
	flag.Uint64Var(&o.seeds, "seeds", 40, "number of seeds")
	flag.StringVar(&o.subject, "subject", tree, "the release to judge, against those before it")
	flag.StringVar(&o.runs, "runs", "all", "plain: only the subject's nodes; mixed: beside a release that the seed picks; all: both")
	flag.IntVar(&o.attempts, "attempts", 3, "how many runs in a row must show a finding")
	flag.BoolVar(&o.verbose, "v", false, "print every program, and the outcome of every flow")
	flag.BoolVar(&o.trace, "trace", false, "print every event of the subject's runs on standard error")
	flag.Parse()
	if flag.NArg() > 0 || o.attempts < 1 || o.seeds < 1 || !slices.Contains([]string{"plain", "mixed", "all"}, o.runs) {
		flag.Usage()
		os.Exit(2)
	}
	if err := compare(o); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// comparison judges one release against those before it.
type comparison struct {
	options
	*runner
	earlier []string

	flows, judged, passing int
}

func compare(o options) error {
	scratch, err := os.MkdirTemp("", "releases")
	if err != nil {
		return err
	}
	defer os.RemoveAll(scratch)
	c := &comparison{options: o}
	if c.runner, err = newRunner(scratch); err != nil {
		return err
	}
	at := slices.IndexFunc(append(c.releases, release{name: tree}), func(r release) bool { return r.name == o.subject })
	if at < 0 {
		return fmt.Errorf("--subject %q is neither %q nor a release since %s", o.subject, tree, oldest)
	}
	for _, r := range c.releases[:at] {
		c.earlier = append(c.earlier, r.name)
	}
	var failed []uint64
	for seed := o.from; seed < o.from+o.seeds; seed++ {
		clean, err := c.seed(program.Generate(seed))
		if err != nil {
			return err
		}
		if !clean {
			failed = append(failed, seed)
		}
	}
	fmt.Printf("%s against %v: %d of %d seeds clean; %d of %d flows judged; %d findings did not recur; %d runs took %v of CPU\n",
		o.subject, c.earlier, o.seeds-uint64(len(failed)), o.seeds, c.judged, c.flows, c.passing, c.runner.runs, c.cpu.Round(time.Second))
	if len(failed) > 0 {
		return fmt.Errorf("failed seeds: %v", failed)
	}
	return nil
}

// seed runs a program in every mix, and prints the findings.
func (c *comparison) seed(p *program.Program) (clean bool, _ error) {
	var partners []string
	if c.options.runs != "mixed" {
		partners = append(partners, c.subject)
	}
	if c.options.runs != "plain" && len(c.earlier) > 0 {
		partners = append(partners, c.earlier[p.Seed%uint64(len(c.earlier))])
	}
	for i := range p.Flows {
		if c.flows++; (model{p}).exception(&p.Flows[i]) != peerFails {
			c.judged++
		}
	}
	if c.verbose {
		fmt.Println(p)
	}
	clean = true
	for _, partner := range partners {
		found, err := c.confirmed(p, partner)
		if err != nil {
			return false, err
		}
		if len(found) > 0 && clean && !c.verbose {
			fmt.Println(p)
		}
		clean = clean && len(found) == 0
		c.report(p, partner, found)
	}
	return clean, nil
}

// sameKind reports whether two findings are the same fault in the same group. Which flows of a group suffer varies from run to run.
func sameKind(p *program.Program, a, b finding) bool {
	if a.flow == wholeRun || b.flow == wholeRun {
		return a.flow == b.flow
	}
	return a.fault == b.fault && p.Flows[a.flow].Group == p.Flows[b.flow].Group
}

// confirmed returns the findings that every attempt has.
func (c *comparison) confirmed(p *program.Program, partner string) (found []finding, _ error) {
	for attempt := range c.attempts {
		latest, err := c.attempt(p, partner, attempt)
		if err != nil || attempt == 0 && len(latest) == 0 {
			return nil, err
		}
		if attempt == 0 {
			found = latest
		}
		first := found[0]
		found = slices.DeleteFunc(found, func(a finding) bool {
			return !slices.ContainsFunc(latest, func(b finding) bool { return sameKind(p, a, b) })
		})
		if len(found) == 0 {
			c.passing++
			fmt.Printf("seed %d, %s, did not recur: %s\n", p.Seed, c.mix(partner), first.text)
			break
		}
	}
	return found, nil
}

// attempt runs the subject once, with the partner's nodes where the program says Old, and judges it.
func (c *comparison) attempt(p *program.Program, partner string, attempt int) ([]finding, error) {
	got, err := c.run(world.Order{Program: p, Releases: [2]string{c.subject, partner}, Trace: c.trace && attempt == 0}, attempt)
	if err != nil {
		return nil, err
	}
	var baselines []baseline
	for _, name := range c.earlier {
		result, err := c.run(world.Order{Program: p, Releases: [2]string{name, name}}, attempt)
		if err != nil {
			return nil, err
		}
		baselines = append(baselines, baseline{name, result})
	}
	if c.verbose && attempt == 0 {
		printOutcomes(p, append(slices.Clone(baselines), baseline{c.mix(partner), got}))
	}
	if partner == c.subject {
		return judge(p, got, baselines), nil
	}
	return judgeMixed(p, got, baselines[:slices.Index(c.earlier, partner)+1]), nil
}

func (c *comparison) mix(partner string) string {
	if partner == c.subject {
		return partner
	}
	return c.subject + " with " + partner
}

// report prints the first finding of each kind.
func (c *comparison) report(p *program.Program, partner string, found []finding) {
	for len(found) > 0 {
		first, before := found[0], len(found)
		found = slices.DeleteFunc(found, func(f finding) bool { return sameKind(p, first, f) })
		fmt.Printf("    FAIL seed %d, %s, %s (%d×): %s\n", p.Seed, c.mix(partner), first.fault, before-len(found), first.text)
	}
}

func printOutcomes(p *program.Program, results []baseline) {
	for i := range p.Flows {
		f := &p.Flows[i]
		fmt.Printf("  flow %d: ideal %+v, old: %t to %t\n", i, model{p}.ideal(f), p.Nodes[f.From].Old, p.Nodes[p.Targets[f.To].Node].Old)
		for _, r := range results {
			fmt.Printf("    %-18s %+v\n", r.name, r.Flows[i])
		}
	}
	for _, r := range results {
		fmt.Printf("  heap of %s: %s\n", r.name, program.Size(r.Heap))
	}
}
