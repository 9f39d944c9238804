// Report measures Railyard beside what a user would pick instead, in one run, and says whether it is fast enough: it exits with 1
// where a ratio misses its bar or a measurement fails. bench/README.md has the method and all flags.
//
//	go run -C bench ./report [--part PART] [--only LOAD] [--baseline COMMIT] [--json]
//
// Start reading at rows.go: it has all loads and bars. Package bars measures them.
package main

import (
	"flag"

	"railyard/bench/internal/bars"
)

func main() { program().Main() }

func program() bars.Program {
	var sizes curve
	var callersSVG string
	return bars.Program{
		Name: "report", Rows: rows(), Regressions: regressionRows(), Extra: sizes.extra(),
		Flags: func(f *flag.FlagSet) {
			f.StringVar(&sizes.svg, "svg", "", "")
			f.StringVar(&callersSVG, "callers-svg", "", "")
		},
		Plot: func(lines []bars.Line) error {
			if callersSVG == "" {
				return nil
			}
			c, err := callersChart(lines)
			if err != nil {
				return err
			}
			return c.Save(callersSVG)
		},
	}
}
