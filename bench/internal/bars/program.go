package bars

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"railyard/bench/internal/cell"
)

// Exit codes.
const (
	exitMissed = 1
	exitUsage  = 2
)

// Program is one of the two that measure.
type Program struct {
	Name        string // of the program, and of its section of a page
	Rows        []Row
	Regressions []Row  // replace Rows with --baseline
	Extra       *Extra // what is no row; nil: nothing
	// Flags adds flags, and Plot draws what they ask for from the lines. Both may be nil.
	Flags func(*flag.FlagSet)
	Plot  func([]Line) error
}

// Extra is a measurement of another shape, beside the rows.
type Extra struct {
	Load       string
	Contenders []string
	// Wanted reports whether its own flags ask for it. Otherwise it runs only if --only names it.
	Wanted func() bool
	// Measure gives a line for each of its bars, and what it has to tell besides.
	Measure func(context.Context, *Books, Options) ([]Line, any, error)
}

// Options are what a user asked for.
type Options struct {
	// A row with a bar takes Rounds, and then more until it is decided or has MaxRounds.
	Rounds, MaxRounds int
	FigureRounds      int           // of rows without a bar
	Time              time.Duration // of one measurement

	only     string // loads that begin so
	part     string
	verdicts bool   // only the comparisons with a bar
	baseline string // commit
	programs string // directory that keeps the built contenders
	json     bool
	pages    []string // to fill
	profiles string   // folder for profiles of ours
}

// ErrUsage is wrapped by errors about the command line.
var ErrUsage = errors.New("wrong flags")

// Main runs the program with the process's arguments, and exits with 1 where a bar was missed or something failed, with 2 where
// the command line is wrong. Ctrl-C ends it, and all that it has started.
func (p Program) Main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := p.Run(ctx, os.Args[1:], os.Stdout)
	stop()
	if err == nil {
		return
	}
	fmt.Fprintln(os.Stderr, err)
	if errors.Is(err, ErrUsage) {
		os.Exit(exitUsage)
	}
	os.Exit(exitMissed)
}

func (p Program) parse(args []string) (o Options, err error) {
	f := flag.NewFlagSet(p.Name, flag.ContinueOnError)
	f.SetOutput(io.Discard)
	f.IntVar(&o.Rounds, "rounds", 5, "")
	f.DurationVar(&o.Time, "time", time.Second, "")
	f.IntVar(&o.MaxRounds, "max-rounds", 0, "")
	f.IntVar(&o.FigureRounds, "figure-rounds", leastPublished, "")
	f.StringVar(&o.part, "part", "", "")
	f.StringVar(&o.baseline, "baseline", "", "")
	f.StringVar(&o.programs, "programs", "", "")
	f.StringVar(&o.only, "only", "", "")
	f.BoolVar(&o.verdicts, "verdicts", false, "")
	f.BoolVar(&o.json, "json", false, "")
	f.Func("markdown", "", func(file string) error {
		o.pages = append(o.pages, file)
		_, err := filled(file, sections(p.Name, nil, settings{})) // rather than after all has been measured
		return err
	})
	f.StringVar(&o.profiles, "profile", "", "")
	if p.Flags != nil {
		p.Flags(f)
	}
	switch err := f.Parse(args); {
	case err != nil:
		return o, fmt.Errorf("%w: %w", ErrUsage, err)
	case f.NArg() > 0:
		return o, fmt.Errorf("%w: %q is no flag", ErrUsage, f.Arg(0))
	case o.Rounds < 1 || o.FigureRounds < 1 || o.Time <= 0:
		return o, fmt.Errorf("%w: --rounds, --figure-rounds and --time must be positive", ErrUsage)
	case o.MaxRounds != 0 && o.MaxRounds < o.Rounds:
		return o, fmt.Errorf("%w: --max-rounds is below --rounds", ErrUsage)
	case len(o.pages) > 0 && o.verdicts:
		return o, fmt.Errorf("%w: --verdicts leaves out rows that the pages need", ErrUsage)
	case len(o.pages) > 0 && min(o.Rounds, o.FigureRounds) < leastPublished:
		return o, fmt.Errorf("%w: figures on a page need at least %d rounds", ErrUsage, leastPublished)
	}
	o.MaxRounds = cmp.Or(o.MaxRounds, 6*o.Rounds)
	return o, nil
}

// choose keeps the rows that the options select.
func (p Program) choose(o Options) (Program, error) {
	if o.baseline != "" {
		p.Rows, p.Extra = p.Regressions, nil
	}
	var list []Row
	var names []string
	for _, r := range p.Rows {
		names = append(names, strings.TrimSuffix(r.Load+" ("+r.Part+")", " ()"))
		if o.verdicts {
			r.Bars = slices.DeleteFunc(slices.Clone(r.Bars), func(b Bar) bool { return b.Limit == 0 })
		}
		if (len(r.Bars) > 0 || !o.verdicts) && strings.HasPrefix(r.Load, o.only) && (o.part == "" || o.part == r.Part) {
			list = append(list, r)
		}
	}
	p.Rows = list
	if p.Extra != nil {
		names = append(names, p.Extra.Load)
		if o.only != p.Extra.Load && !p.Extra.Wanted() {
			p.Extra = nil
		}
	}
	if len(list) == 0 && p.Extra == nil {
		return p, fmt.Errorf("%w: no load matches; the loads (and parts) are: %s", ErrUsage, strings.Join(names, "; "))
	}
	return p, nil
}

// Run measures and prints. The error says that bars were missed, or what went wrong.
func (p Program) Run(ctx context.Context, args []string, out io.Writer) (err error) {
	o, err := p.parse(args)
	if err != nil {
		return err
	}
	if p, err = p.choose(o); err != nil {
		return err
	}
	scratch, err := os.MkdirTemp("", "railyard-bench-")
	if err != nil {
		return fmt.Errorf("no folder for the contenders' programs: %w", err)
	}
	defer func() { err = errors.Join(err, os.RemoveAll(scratch)) }()
	folder, err := filepath.Abs(cmp.Or(o.programs, scratch))
	if err != nil {
		return err
	}
	if err := p.build(ctx, folder, o.baseline); err != nil {
		return err
	}
	if o.profiles != "" {
		if err := os.MkdirAll(o.profiles, 0o755); err != nil {
			return fmt.Errorf("no folder for profiles: %w", err)
		}
		if o.profiles, err = filepath.Abs(o.profiles); err != nil {
			return err
		}
	}
	papers, err := cell.NewPapers()
	if err != nil {
		return err
	}
	c := outcome{Settings: currentSettings(o)}
	b := NewBooks(Books{Programs: folder, Papers: papers, Profiles: o.profiles, Log: os.Stderr})
	if err := b.measure(ctx, p.Rows, o); err != nil {
		return err
	}
	c.Lines = b.Lines(p.Rows)
	if p.Extra != nil {
		lines, more, err := p.Extra.Measure(ctx, b, o)
		if err != nil {
			return err
		}
		c.Lines, c.More = append(c.Lines, lines...), more
	}
	if err := c.deliver(p.Name, o, out); err != nil {
		return err
	}
	if p.Plot != nil {
		err = p.Plot(c.Lines)
	}
	return errors.Join(err, c.verdict())
}

// outcome is all that there is to tell.
type outcome struct {
	Settings settings `json:"settings"`
	Lines    []Line   `json:"lines"`
	More     any      `json:"more,omitempty"`
}

// deliver prints and writes what was asked for.
func (c outcome) deliver(program string, o Options, out io.Writer) error {
	if o.json {
		e := json.NewEncoder(out)
		e.SetIndent("", "  ")
		if err := e.Encode(c); err != nil {
			return err
		}
	} else {
		fmt.Fprintln(out, c.Settings)
		printTable(out, c.Lines)
	}
	for _, file := range o.pages {
		if i := slices.IndexFunc(c.Lines, func(l Line) bool { return l.Why != "" }); i >= 0 {
			return fmt.Errorf("%s is not filled, because %s was not measured: %s", file, c.Lines[i].Load, c.Lines[i].Why)
		}
		if err := fill(file, sections(program, c.Lines, c.Settings)); err != nil {
			return err
		}
	}
	return nil
}

func (c outcome) verdict() error {
	missed := 0
	for _, l := range c.Lines {
		if !l.OK {
			missed++
		}
	}
	if missed > 0 {
		return fmt.Errorf("%d of %d bars are missed", missed, len(c.Lines))
	}
	return nil
}
