// Cell runs one cell of the table of programs on the working tree, as a simulator of package mutation. It fails if a run shows all of the
// given faults. A seed only counts the runs, which differ by the scheduling of goroutines. Without arguments, it is such a run.
package main

import (
	"flag"
	"fmt"
	"log"
	"os"
	"slices"
	"strings"

	"railyard/internal/support/seeds"
	"railyard/test/nodes/releases/internal/adapter"
	"railyard/test/nodes/releases/internal/judge"
	"railyard/test/nodes/releases/internal/program"
	"railyard/test/nodes/releases/internal/world"
)

const tree = "tree"

func main() {
	if len(os.Args) == 1 {
		world.Main(map[string]world.Starter{tree: adapter.Start})
	}
	var runs seeds.Range
	runs.Flags(flag.CommandLine, 1)
	name, faults := flag.String("cell", "", "name of the cell"), flag.String("faults", "", "kinds of fault, separated by commas")
	flag.Parse()
	table := program.Table()
	i := slices.IndexFunc(table, func(c program.Cell) bool { return c.String() == *name })
	if i < 0 {
		log.Printf("there is no cell %q", *name)
		os.Exit(2)
	}
	for run := range runs.All() {
		text, err := shows(table[i].Program(), strings.Split(*faults, ","))
		if err != nil {
			log.Print(err)
			os.Exit(2)
		}
		if text != "" {
			fmt.Printf("seed %d: %s\n", run, text)
			os.Exit(1)
		}
	}
}

// shows runs a program. If the judge finds each of the faults, it returns the text of one finding.
func shows(p *program.Program, faults []string) (text string, _ error) {
	self, err := os.Executable()
	if err != nil {
		return "", err
	}
	h, _, err := world.Exec(self, world.Order{Program: p, Subject: tree, Partner: tree})
	if err != nil {
		return "", err
	}
	found, _ := judge.Contract(p, h, tree)
	for _, fault := range faults {
		i := slices.IndexFunc(found, func(f judge.Finding) bool { return string(f.Fault) == fault })
		if i < 0 {
			return "", nil
		}
		text = found[i].Text
	}
	return text, nil
}
