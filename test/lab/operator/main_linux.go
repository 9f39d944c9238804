package main

import (
	"fmt"
	"log"
	"maps"
	"os"
	"slices"

	"railyard/test/internal/nodeproc"
	"railyard/test/lab"
)

var scenarios = map[string]func(*report){
	"drain": func(r *report) {
		drain(r, lab.A)
		drain(r, lab.B)
	},
	"standby": func(r *report) {
		standby(r, lab.A, lab.LinkDown)
		standby(r, lab.B, lab.BlackHole)
	},
	"unnamed": func(r *report) {
		unnamed(r, lab.A)
		unnamed(r, lab.B)
	},
	"flows": func(r *report) {
		flows(r, lab.A)
		flows(r, lab.B)
	},
}

// report collects the figures of scenarios.
type report struct {
	print func(format string, args ...any)
	// untimed makes figures that depend on the machine's speed informative.
	untimed bool
	missed  int
}

func (r *report) check(met bool, format string, args ...any) {
	verdict := "ok  "
	if !met {
		verdict = "MISS"
		r.missed++
	}
	r.print("  %s %s", verdict, fmt.Sprintf(format, args...))
}

func (r *report) timed(met bool, format string, args ...any) {
	r.check(met || r.untimed, format, args...)
}

// play runs a scenario. A step that fails ends it with a panic.
func (r *report) play(scenario func(*report)) {
	defer func() {
		if failure := recover(); failure != nil {
			r.check(false, "%v", failure)
		}
	}()
	scenario(r)
}

func try(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](v T, err error) T {
	try(err)
	return v
}

func main() {
	nodeproc.Serve(startNode)
	out := log.New(os.Stdout, "", 0)
	if err := lab.Enter(); err != nil {
		out.Fatal(err)
	}
	names, all := os.Args[1:], slices.Sorted(maps.Keys(scenarios))
	if len(names) == 0 {
		names = all
	}
	r := &report{print: out.Printf}
	for _, name := range names {
		if scenarios[name] == nil {
			out.Fatalf("unknown scenario %q; there are %v", name, all)
		}
		r.play(scenarios[name])
	}
	if r.missed > 0 {
		out.Fatalf("%d missed", r.missed)
	}
}
