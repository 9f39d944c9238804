// Compare prints the CPU time and the elapsed time for each operation of two builds of bench/paths, and marks what is 15 % worse. The
// builds take short turns on one CPU, so that changes of the machine's speed affect both alike. Each round starts new processes from new
// copies of the files, since the layout of their memory, and of their code in the page cache, is worth several percent.
//
//	compare [-rounds 9] [-turns 40] OLD NEW BENCHMARK...
//
// OLD and NEW are test binaries. It needs taskset.
package main

import (
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/aclements/go-moremath/stats"

	"railyard/internal/support/figure"
)

type options struct {
	builds             [2]string
	rounds, turns, cpu int
	turn               time.Duration
}

func main() {
	log.SetFlags(0)
	var o options
	flag.IntVar(&o.rounds, "rounds", 9, "pairs of processes for each benchmark; an interval needs 5")
	flag.IntVar(&o.turns, "turns", 40, "turns of each process")
	flag.DurationVar(&o.turn, "turn", 20*time.Millisecond, "the length of a turn")
	flag.IntVar(&o.cpu, "cpu", 0, "the CPU to run on")
	flag.Parse()
	if flag.NArg() < 3 || o.rounds < 1 || o.turns < 1 || o.turn <= 0 {
		log.Fatal("usage: compare [-rounds N] [-turns N] [-turn TIME] [-cpu N] OLD NEW BENCHMARK...; rounds and turns must be positive")
	}
	o.builds = [2]string(flag.Args())
	for _, name := range flag.Args()[2:] {
		if err := o.compare(name); err != nil {
			log.Fatalf("compare: %s: %v", name, err)
		}
	}
}

// compare prints the medians over the rounds, and the 90 % confidence interval of the ratio.
func (o *options) compare(name string) error {
	var rows [2]figure.Row
	for range o.rounds {
		costs, err := o.round(name)
		if err != nil {
			return err
		}
		for i := range rows {
			rows[i].Old, rows[i].New = append(rows[i].Old, costs[0][i]), append(rows[i].New, costs[1][i])
		}
	}
	for _, row := range rows {
		_, low, high := stats.QuantileCI(o.rounds, 0.5, 0.9).SampleCI(stats.Sample{Xs: row.Ratios()})
		fmt.Printf("%v (%.3f-%.3f)\n", row, low, high)
	}
	return nil
}

// round returns each build's costs.
func (o *options) round(name string) (costs [2][2]figure.Figure, err error) {
	dir, err := os.MkdirTemp("", "railyard-compare")
	if err != nil {
		return costs, err
	}
	defer os.RemoveAll(dir)
	var pair []*process
	defer func() {
		for _, p := range pair {
			err = errors.Join(err, p.stop())
		}
	}()
	for i, build := range o.builds {
		p, err := start(build, filepath.Join(dir, strconv.Itoa(i)), name, o)
		if err != nil {
			return costs, err
		}
		pair = append(pair, p)
	}
	if err := errors.Join(pair[0].readTotals(), pair[1].readTotals()); err != nil { // both have warmed up
		return costs, err
	}
	for i := range 2 * o.turns {
		if err := pair[i%2].takeTurn(); err != nil {
			return costs, err
		}
	}
	return [2][2]figure.Figure{pair[0].costs(name), pair[1].costs(name)}, nil
}
