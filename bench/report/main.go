// Report measures Railyard beside what a user would pick instead, in one run, and says whether it is fast enough: it exits with 1
// where a ratio misses its bar or a measurement fails. bench/README.md has the method and all flags.
//
//	go run -C bench ./report [--part PART] [--only LOAD] [--baseline COMMIT] [--json]
//
// Start reading at rows.go: it has all loads and bars. Package bars measures them.
package main

import (
	"errors"
	"flag"

	"railyard/bench/internal/bars"
	"railyard/bench/internal/plot"
)

func main() { program().Main() }

func program() bars.Program {
	var sizes curve
	var callersSVG, wideSVG string
	return bars.Program{
		Name: "report", Rows: rows(), Regressions: regressionRows(), Extra: sizes.extra(),
		Flags: func(f *flag.FlagSet) {
			f.StringVar(&sizes.svg, "svg", "", "")
			f.StringVar(&callersSVG, "callers-svg", "", "")
			f.StringVar(&wideSVG, "wide-svg", "", "")
		},
		Plot: func(lines []bars.Line) error {
			return errors.Join(draw(callersSVG, callersChart, lines), draw(wideSVG, wideChart, lines))
		},
	}
}

// draw saves a chart of the lines, unless no file is given.
func draw(file string, chart func([]bars.Line) (plot.Chart, error), lines []bars.Line) error {
	if file == "" {
		return nil
	}
	c, err := chart(lines)
	if err != nil {
		return err
	}
	return c.Save(file)
}
