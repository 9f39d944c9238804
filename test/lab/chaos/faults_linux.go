package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"railyard/test/lab"
)

// options are the flags of the subcommand faults.
type options struct {
	seed          uint64
	time          time.Duration
	nodes, rails  int
	rate          float64 // bytes per second of puts, all nodes together
	delay         time.Duration
	roundTime     time.Duration
	json, verbose bool
	nics          nicNetwork // if unset, the run creates a lab
}

const (
	// railRate is in bits per second.
	railRate = 1e9
	maxNodes = 8
)

var errWrong = errors.New("a guarantee was broken")

func parse(args []string, stderr io.Writer) (o options, err error) {
	flags := flag.NewFlagSet("chaos faults", flag.ContinueOnError)
	flags.SetOutput(stderr)
	soak := time.Duration(0)
	flags.Uint64Var(&o.seed, "seed", uint64(time.Now().UnixNano()%1e6), "seed of the fault scripts")
	flags.DurationVar(&o.time, "time", 2*time.Minute, "length of the run; the last round is completed")
	flags.DurationVar(&soak, "soak", 0, "the same as --time")
	flags.IntVar(&o.nodes, "nodes", 3, "node processes")
	flags.IntVar(&o.rails, "rails", 2, "rails between the hosts")
	flags.Float64Var(&o.rate, "rate", 60e6, "bytes per second of puts, all nodes together")
	flags.DurationVar(&o.delay, "delay", 0, "one-way packet delay; it routes the rails through user space")
	flags.DurationVar(&o.roundTime, "round", 20*time.Second, "length of a round")
	flags.BoolVar(&o.json, "json", false, "print the results as JSON, not as a table")
	flags.BoolVar(&o.verbose, "v", false, "print each fault")
	list := func(to *[]string) func(string) error {
		return func(s string) error { *to = strings.Split(s, ","); return nil }
	}
	flags.Func("near", "instead of a lab: the NICs of half of the nodes, as ADDRESS or DEVICE/PORT,...", list(&o.nics.ends[lab.A]))
	flags.Func("far", "the NICs of the other nodes; each reaches the same entry of --near", list(&o.nics.ends[lab.B]))
	flags.StringVar(&o.nics.cutter, "cutter", "", "the program that cuts their links, as for railyard demo failover")
	if err := parseFlags(flags, args); err != nil {
		return o, err
	}
	if soak > 0 {
		o.time = soak
	}
	if o.nics.cutter != "" {
		o.rails = len(o.nics.ends[lab.A])
	}
	switch {
	case o.rails != len(o.nics.ends[lab.B]) && o.nics.cutter != "" || (o.nics.ends[lab.A] != nil) != (o.nics.cutter != ""):
		return o, fmt.Errorf("%w: --near, --far and --cutter go together, with as many NICs in --near as in --far", errUsage)
	case o.nodes < 2 || o.nodes > maxNodes:
		return o, fmt.Errorf("%w: %d nodes; 2 to %d are allowed", errUsage, o.nodes, maxNodes)
	case o.rails < 1 || o.rails > lab.MaxRails:
		return o, fmt.Errorf("%w: %d rails; 1 to %d are allowed", errUsage, o.rails, lab.MaxRails)
	case o.rate < 1e5 || o.time <= 0 || o.delay < 0 || o.roundTime < 2*time.Second:
		return o, fmt.Errorf("%w: --rate must be at least 1e5, --time positive, --delay not negative and --round at least 2s", errUsage)
	}
	return o, nil
}

func (o options) layout() layout {
	w := layout{nodes: o.nodes, rails: o.rails, rate: railRate, cuts: linkCuts}
	switch {
	case o.nics.cutter != "":
		w.cuts = cutterCuts
	case o.delay > 0:
		w.cuts = wireCuts
	}
	return w
}

func (o options) newNetwork() (network, error) {
	if o.nics.cutter != "" {
		return o.nics, nil
	}
	l, err := lab.New(lab.Options{Rails: o.rails, Rates: []int64{railRate}, Delay: o.delay})
	return labNetwork{l}, err
}

func runFaults(ctx context.Context, args []string, out io.Writer) error {
	o, err := parse(args, os.Stderr)
	if err == nil && o.nics.cutter == "" {
		err = lab.Enter()
	}
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "railyard-chaos-")
	if err != nil {
		return fmt.Errorf("creating a directory for the ledgers: %w", err)
	}
	defer os.RemoveAll(dir)
	d := &runner{options: o, dir: dir, out: out}
	if o.json {
		d.out = os.Stderr
	}
	fmt.Fprintf(d.out, "seed %d: %d nodes, %d rails\n", o.seed, o.nodes, o.rails)
	d.results = results{Seed: o.seed, Nodes: o.nodes, Rails: o.rails, ByKind: map[string]int{}, Health: map[string][]usage{}}
	err = d.run(ctx)
	if err != nil {
		d.results.fail("%v", err)
	}
	if o.json {
		text := json.NewEncoder(out)
		text.SetIndent("", "  ")
		err = errors.Join(err, text.Encode(&d.results))
	} else {
		d.results.print(out)
	}
	if err == nil && d.results.Wrong > 0 {
		err = fmt.Errorf("%w, %d times; again with --seed %d", errWrong, d.results.Wrong, o.seed)
	}
	return err
}

// print writes the table.
func (r *results) print(out io.Writer) {
	t := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	row := func(name, format string, args ...any) { fmt.Fprintf(t, name+"\t"+format+"\n", args...) }
	row("time", "%.0f s, %d rounds", r.Time.Seconds(), r.Rounds)
	row("cuts", "%d; nodes paused %d times, killed %d times", r.Cuts, r.Stops, r.Kills)
	for _, k := range slices.Sorted(maps.Keys(r.ByKind)) {
		row("  "+k, "%d", r.ByKind[k])
	}
	row("workloads", "%d, of which a kill ended %d", r.Workloads, r.Interrupted)
	row("moved", "%.1f GB in %d puts", float64(r.bytes())/1e9, r.Counted.Completed+r.Survivors.Completed)
	row("messages", "%d sent; %d reported undelivered after a death, %d neither, of which %d were strays at a successor",
		r.Counted.Sent+r.Survivors.Sent, r.Parting.Reported, r.Parting.Silent, r.Strays)
	row("unknown", "%d puts, after a death", r.Survivors.Unknown)
	row("lost", "%d", r.Lost)
	row("doubled", "%d", r.Doubled)
	row("reordered", "%d", r.Reordered)
	row("corrupted", "%d", r.Corrupted)
	row("late writes", "%d", r.LateWrites)
	row("endpoint errors", "%d", r.EndpointErrors)
	for _, name := range slices.Sorted(maps.Keys(r.Health)) {
		if points := r.Health[name]; len(points) > 0 {
			first, last := points[0], points[len(points)-1]
			row(name, "%d measurements; heap %d -> %d MiB, resident %d -> %d MiB, descriptors %d -> %d, goroutines %d -> %d", len(points),
				first.Heap>>20, last.Heap>>20, first.Resident>>20, last.Resident>>20, first.Descriptors, last.Descriptors, first.Goroutines,
				last.Goroutines)
		}
	}
	row("wrong", "%d", r.Wrong)
	_ = t.Flush()
	for _, f := range r.Failures {
		fmt.Fprintln(out, "  "+f)
	}
}
