package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strings"
	"time"
)

// all is how long everything may take, on a machine that is busy with other things.
const all = 30 * time.Minute

// options are the flags.
type options struct {
	shots, chromium, only, programs, page string
}

func main() {
	var o options
	flag.StringVar(&o.shots, "shots", "", "`DIR` for pictures of the pages; empty: none are kept")
	flag.StringVar(&o.chromium, "chromium", "chromium", "`PROGRAM` that is the browser")
	flag.StringVar(&o.programs, "programs", "", "`DIR` with railyard and page, as go build makes them; empty: they are built")
	flag.StringVar(&o.only, "only", "",
		"comma-separated `CHECKS` to run, of tour, crowd, cost, actors, cluster, door, outages, deaths, troubles, cuts and controls; "+
			"empty: all")
	flag.StringVar(&o.page, "page", "", "`URL` of a node's page to look at instead, such as one with a panel of yours")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	ctx, cancel := context.WithTimeout(ctx, all)
	err := run(ctx, o)
	cancel()
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "browser:", err)
		os.Exit(1)
	}
}

// run takes all looks, also where an earlier one has found something.
func run(ctx context.Context, o options) error {
	b, err := newBench(ctx, o)
	if err != nil {
		return err
	}
	defer b.close()
	if o.page != "" {
		return b.visitor()
	}
	var errs []error
	passed, only := 0, strings.Split(o.only, ",")
	for _, look := range []struct {
		name string
		do   func(context.Context, *bench) error
	}{
		{"tour", tour}, {"crowd", crowd}, {"cost", cost}, {"actors", slowActor}, {"cluster", clusters}, {"door", door},
		{"outages", isolated("outages", outages)}, {"deaths", isolated("deaths", deaths)},
		{"troubles", isolated("troubles", troubles)}, {"cuts", cuts}, {"controls", controls},
	} {
		if o.only != "" && !slices.Contains(only, look.name) {
			continue
		}
		fmt.Printf("%s:\n", look.name)
		if err := look.do(ctx, b); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", look.name, err))
			fmt.Printf("  FAILED: %v\n", err)
			continue
		}
		passed++
	}
	fmt.Printf("%d passed, %d failed\n", passed, len(errs))
	if passed+len(errs) < len(only) {
		return fmt.Errorf("--only %s names an unknown check", o.only)
	}
	return errors.Join(errs...)
}

// visitor looks at a page that is there already.
func (b *bench) visitor() error {
	t, err := b.open(b.page)
	if err != nil {
		return err
	}
	defer t.close()
	return errors.Join(t.await("the page is drawn", "probe.drawn() > 4"), t.looks("page"), t.quiet())
}
