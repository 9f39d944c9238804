package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
	"time"
)

var errMissed = errors.New("a bar was missed")

// counts are the sizes of the trials.
type counts struct {
	messages         int
	rounds, calls    int // calls of strangers in each round
	watchers, actors int // each watches each
	restarts         int
	shortLived       int
	visitors         int
	firstVisitors    int
	meshNodes        int
	seed             uint64
}

var (
	usual = counts{messages: 16384, rounds: 20, calls: 500, watchers: 100, actors: 100, restarts: 1000, shortLived: 1_000_000,
		visitors: 10_000, firstVisitors: 1000, meshNodes: 50}
	small = counts{messages: 256, rounds: 2, calls: 50, watchers: 10, actors: 10, restarts: 4, shortLived: 2000,
		visitors: 200, firstVisitors: 100, meshNodes: 10}
)

// trial is one measurement. It returns rows of the table.
type trial struct {
	name string
	do   func(context.Context, counts) ([]row, error)
}

var trials = []trial{
	{"flood", func(ctx context.Context, c counts) ([]row, error) { return rows(flood(ctx, c)) }},
	{"strangers", func(ctx context.Context, c counts) ([]row, error) { return rows(strangers(ctx, c)) }},
	{"watches", func(ctx context.Context, c counts) ([]row, error) { return rows(watches(ctx, c)) }},
	{"churn", func(ctx context.Context, c counts) ([]row, error) { return rows(churn(ctx, c)) }},
	{"restarts", func(ctx context.Context, c counts) ([]row, error) { return rows(restarts(ctx, c)) }},
	{"departures", func(ctx context.Context, c counts) ([]row, error) { return rows(departures(ctx, c)) }},
	{"mesh", func(ctx context.Context, c counts) ([]row, error) { return rows(mesh(ctx, c)) }},
}

// trialTime bounds each trial.
const trialTime = 30 * time.Minute

func runLoad(ctx context.Context, args []string, out io.Writer) error {
	flags := flag.NewFlagSet("chaos load", flag.ContinueOnError)
	flags.SetOutput(out)
	wanted := flags.String("run", "", "the trials to run, as NAME,...")
	little := flags.Bool("small", false, "use small counts")
	seed := flags.Uint64("seed", 1, "seed of the trial departures")
	if err := parseFlags(flags, args); err != nil {
		return err
	}
	chosen, err := choose(*wanted)
	if err != nil {
		return err
	}
	c := usual
	if *little {
		c = small
	}
	c.seed = *seed
	missed := 0
	for _, t := range chosen {
		began := time.Now()
		brief, done := context.WithTimeout(ctx, trialTime)
		list, err := t.do(brief, c)
		done()
		if err != nil {
			return fmt.Errorf("%s: %w", t.name, err)
		}
		fmt.Fprintf(out, "%s, in %s\n", t.name, time.Since(began).Round(time.Second))
		missed += show(out, list)
	}
	if missed > 0 {
		return fmt.Errorf("%w: %d of them", errMissed, missed)
	}
	return nil
}

func choose(names string) ([]trial, error) {
	if names == "" {
		return trials, nil
	}
	var chosen []trial
next:
	for name := range strings.SplitSeq(names, ",") {
		for _, t := range trials {
			if t.name == name {
				chosen = append(chosen, t)
				continue next
			}
		}
		return nil, fmt.Errorf("%w: there is no trial %q", errUsage, name)
	}
	return chosen, nil
}

// row is a line of the table.
type row struct {
	what, measured string
	bar            string // empty if the row has no limit
	held           bool
}

// below returns a row whose value must be less than a limit.
func below[T int | int64 | uint64 | float64 | time.Duration](what string, got, bar T, text func(T) string) row {
	return row{what: what, measured: text(got), bar: "< " + text(bar), held: got < bar}
}

// exactly returns a row whose value must equal a number.
func exactly(what string, got, want int) row {
	return row{what: what, measured: fmt.Sprint(got), bar: fmt.Sprint(want), held: got == want}
}

// figure returns a row without a limit.
func figure(what, measured string) row { return row{what: what, measured: measured, held: true} }

// show prints the rows, and returns how many missed their limit.
func show(out io.Writer, list []row) (missed int) {
	w := tabwriter.NewWriter(out, 0, 4, 2, ' ', 0)
	for _, r := range list {
		verdict := ""
		switch {
		case !r.held:
			missed++
			verdict = "MISSED"
		case r.bar != "":
			verdict = "ok"
		}
		fmt.Fprintf(w, "  %s\t%s\t%s\t%s\n", r.what, r.measured, r.bar, verdict)
	}
	_ = w.Flush() // fails only if the output is closed
	return missed
}

// measured is a trial's figures.
type measured interface{ rows() []row }

func rows[M measured](m M, err error) ([]row, error) {
	if err != nil {
		return nil, err
	}
	return m.rows(), nil
}

func mib(n uint64) string { return fmt.Sprintf("%.1f MiB", float64(n)/(1<<20)) }

func brief(d time.Duration) string {
	if d < 10*time.Millisecond {
		return d.Round(time.Microsecond).String()
	}
	return d.Round(time.Millisecond).String()
}

func percent(f float64) string { return fmt.Sprintf("%.1f %%", 100*f) }
