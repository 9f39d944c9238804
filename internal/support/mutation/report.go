package mutation

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"os/signal"
	"text/tabwriter"
)

// Main runs the mutants and prints a table. It returns an exit code: 0 if all were caught, 1 if not, and 2 if none could be tried.
func (r *Runner) Main(out io.Writer, list []Mutant, verbose bool) int {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	results, err := r.Run(ctx, list)
	if err != nil {
		fmt.Fprintf(out, "mutants: %v\n", err)
		return 2
	}
	if survived := report(out, results, verbose); survived > 0 {
		fmt.Fprintf(out, "%d of %d mutants survived\n", survived, len(results))
		return 1
	}
	fmt.Fprintf(out, "all %d mutants were caught\n", len(results))
	return 0
}

// report prints a row for each result, and returns how many mutants were not caught.
func report(out io.Writer, results []Result, verbose bool) (survived int) {
	t := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	defer t.Flush()
	fmt.Fprintln(t, "mutant\trule\tseed\tseconds\tcaught by")
	for _, r := range results {
		seed, by := fmt.Sprint(r.Seed), cmp.Or(r.Checker, r.Message)
		if !r.Caught {
			survived++
			seed, by = "-", fmt.Sprintf("SURVIVED (%d panics, %d unfinished seeds)", r.Panics, r.Unfinished)
		}
		if r.Err != nil {
			by = "FAILED: " + r.Err.Error()
		}
		fmt.Fprintf(t, "%s\t%s\t%s\t%.1f\t%s\n", r.Mutant.Name, r.Mutant.Rule, seed, r.Elapsed.Seconds(), by)
		if verbose {
			fmt.Fprintf(t, "  bug: %s\n  flags: %v\n  seen: %s\n", r.Mutant.Bug, r.Mutant.Args, r.Message)
		}
	}
	return survived
}
