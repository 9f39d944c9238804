package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"strings"
	"time"

	"railyard/test/lab/trial"
)

// failoverOptions are the flags of the suite failover.
type failoverOptions struct {
	runs, attempts int
	cut            string
	time           time.Duration
	noMPTCP        bool
	verbose        bool
}

// bench is what the checks of that suite share.
type bench struct {
	failoverOptions
	tool trial.Tool
	out  io.Writer
}

func failoverSuite() func(*report) {
	b := &bench{out: os.Stdout}
	flag.IntVar(&b.runs, "runs", 5, "runs of each cut; the figures are their medians")
	flag.IntVar(&b.attempts, "attempts", 3, "attempts at each cut; most of them must meet the bars")
	flag.StringVar(&b.cut, "cut", "", "run only the check cuts, with only this cut: "+strings.Join(cutNames(), ", "))
	flag.DurationVar(&b.time, "time", 30*time.Minute, "the length of the check busy")
	flag.BoolVar(&b.noMPTCP, "no-mptcp", false, "do not compare: the limits are the bars themselves")
	flag.BoolVar(&b.verbose, "v", false, "print each run")
	return func(r *report) {
		err := b.validate()
		requireUsage(err == nil, fmt.Sprint(err))
		ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
		defer stop()
		b.check(ctx, r, "cuts", b.cuts)
		if b.cut == "" {
			b.check(ctx, r, "stripes", b.stripes)
			b.check(ctx, r, "peer", b.peer)
			b.check(ctx, r, "busy", b.busy)
		}
	}
}

// check builds the CLI, which carries the load, and runs one of the suite's checks.
func (b *bench) check(ctx context.Context, r *report, name string, run func(context.Context) (met bool, err error)) {
	r.run(name, func() {
		dir := must(os.MkdirTemp("", "railyard-failover-"))
		defer os.RemoveAll(dir)
		b.tool = must(trial.Build(ctx, dir))
		began := time.Now()
		met := must(run(ctx))
		r.expect(met, "after %.0f s", time.Since(began).Seconds())
	})
}

func (o failoverOptions) validate() error {
	switch {
	case o.time < leastBusy:
		return fmt.Errorf("-time is %v; it must be at least %v", o.time, leastBusy)
	case o.runs < 1 || o.attempts < 1:
		return fmt.Errorf("%d runs and %d attempts; at least one of each is needed", o.runs, o.attempts)
	case o.cut != "" && !slices.Contains(cutNames(), o.cut):
		return fmt.Errorf("there is no cut %q; there are %s", o.cut, strings.Join(cutNames(), ", "))
	}
	return nil
}

func cutNames() []string {
	var all []string
	for _, r := range rows {
		all = append(all, r.name)
	}
	return all
}
