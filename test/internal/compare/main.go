// Compare runs two builds of a program in turns, and prints the medians of the figures that they check (package figure).
//
//	compare [-rounds 3] OLD NEW ARGUMENT...
//
// It shows a program's own output only if the program fails. It exits with 1 if NEW fails or a run has no figures, but not for a mark.
package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"os/exec"

	"railyard/internal/support/figure"
)

func main() {
	log.SetFlags(0)
	rounds := flag.Int("rounds", 3, "runs of each build")
	flag.Parse()
	if flag.NArg() < 2 || *rounds < 1 {
		log.Fatal("usage: compare [-rounds N] OLD NEW ARGUMENT...; rounds must be positive")
	}
	if err := compare(os.Stdout, *rounds, flag.Arg(0), flag.Arg(1), flag.Args()[2:]); err != nil {
		log.Fatal("compare: ", err)
	}
}

func compare(out io.Writer, rounds int, oldBuild, newBuild string, args []string) (failures error) {
	var names []string
	rows := make(map[string]*figure.Row)
	rowOf := func(f figure.Figure) *figure.Row {
		if rows[f.Name] == nil {
			names, rows[f.Name] = append(names, f.Name), new(figure.Row)
		}
		return rows[f.Name]
	}
	for range rounds {
		before, errOld := run(oldBuild, args)
		after, errNew := run(newBuild, args)
		if before == nil || after == nil {
			return errors.Join(errors.New("a run has no figures"), errOld, errNew)
		}
		if errOld != nil { // no change to this tree could mend it
			fmt.Fprintln(out, "the old build:", errOld)
		}
		failures = errors.Join(failures, errNew)
		for _, f := range after {
			row := rowOf(f)
			row.New = append(row.New, f)
		}
		for _, f := range before {
			row := rowOf(f)
			row.Old = append(row.Old, f)
		}
	}
	for _, name := range names {
		fmt.Fprintln(out, rows[name])
	}
	return failures
}

// run returns the figures of one run, also if it fails.
func run(program string, args []string) (list []figure.Figure, err error) {
	file, err := os.CreateTemp("", "railyard-figures")
	if err != nil {
		return nil, err
	}
	defer os.Remove(file.Name())
	defer file.Close()
	cmd := exec.Command(program, args...)
	cmd.Env = append(os.Environ(), figure.Variable+"="+file.Name())
	output, failure := cmd.CombinedOutput()
	if failure != nil { // indented, so that no line looks like a mark
		failure = fmt.Errorf("%s: %w\n\t%s", program, failure, bytes.ReplaceAll(output, []byte("\n"), []byte("\n\t")))
	}
	for decoder := json.NewDecoder(file); decoder.More(); {
		var f figure.Figure
		if err := decoder.Decode(&f); err != nil {
			return nil, errors.Join(failure, err)
		}
		list = append(list, f)
	}
	return list, failure
}
