package main

import (
	"fmt"
	"regexp"

	"railyard/internal/support/figure"
)

// report runs the selected checks, and prints their figures.
type report struct {
	print   func(format string, args ...any)
	pattern *regexp.Regexp // nil selects every check
	// untimed makes figures that depend on the machine's speed informative.
	untimed bool

	current        string // the name of the running check
	checks, missed int
}

func (r *report) selects(name string) bool { return r.pattern == nil || r.pattern.MatchString(name) }

// run runs a check if it is selected. An error ends only that check.
func (r *report) run(name string, check func()) {
	if !r.selects(name) {
		return
	}
	r.current = name
	r.checks++
	if err := attempt(check); err != nil {
		r.missed++
		r.line("FAIL", "%v", err)
	}
}

// expect prints a figure, and whether it meets its limit.
func (r *report) expect(met bool, format string, args ...any) {
	word := "ok"
	if !met {
		word = "MISS"
		r.missed++
	}
	r.line(word, format, args...)
}

// timed is expect for a figure that depends on the machine's speed.
func (r *report) timed(met bool, format string, args ...any) {
	r.expect(met || r.untimed, format, args...)
}

// meets reports whether the running check may pass with a figure that depends on the machine's speed.
func (r *report) meets(f figure.Figure) bool {
	f.Name = r.current + ": " + f.Name
	return f.Check() || r.untimed
}

// note prints a line without a limit.
func (r *report) note(format string, args ...any) { r.line("", format, args...) }

func (r *report) line(word, format string, args ...any) {
	r.print("%-4s %-26s %s", word, r.current, fmt.Sprintf(format, args...))
}
