package main

import (
	"flag"
	"fmt"
	"log"
	"os"
	"regexp"
	"time"

	"railyard/test/internal/earlier"
	"railyard/test/internal/nodeproc"
	"railyard/test/lab"
)

const directory = "test/lab/saturate"

type options struct {
	only   *regexp.Regexp
	window time.Duration
	// peer is the program of every node but the hub. If empty, it is this one.
	peer string
}

func main() {
	nodeproc.Serve(startNode)
	only := flag.String("run", "", "run the cells whose names match this regular expression")
	window := flag.Duration("time", time.Second, "how long each cell is measured")
	duplex := flag.Bool("duplex", false, "compare bulk in both directions with plain TCP, on shaped links")
	peer := flag.String("peer", "", "run the peers with the library at this commit, or with this build of the program")
	earlier.ParseFlags(directory)
	pattern, err := regexp.Compile(*only)
	if err != nil || *window <= 0 || flag.NArg() > 0 {
		log.Fatal("-run must be a regular expression, -time must be positive, and there are no other arguments")
	}
	cells := loopbackCells()
	if *duplex {
		check(lab.Enter())
		cells = duplexCells()
	}
	passed, err := options{only: pattern, window: *window, peer: *peer}.report(cells)
	check(err)
	if !passed {
		os.Exit(1)
	}
}

// cell is one measurement. run returns its figures, and reports whether they are good.
type cell struct {
	name string
	run  func(options) (figures string, ok bool, err error)
}

func (o options) report(cells []cell) (passed bool, err error) {
	if _, missing := os.Stat(o.peer); o.peer != "" && missing != nil {
		scratch, err := os.MkdirTemp("", "railyard-release")
		if err != nil {
			return false, err
		}
		defer os.RemoveAll(scratch)
		o.peer, err = earlier.Build(o.peer, directory, scratch)
		if err != nil {
			return false, err
		}
	}
	good, failed := 0, 0
	for _, c := range cells {
		if !o.only.MatchString(c.name) {
			continue
		}
		figures, ok, err := c.run(o)
		if err != nil {
			return false, fmt.Errorf("%s: %w", c.name, err)
		}
		word := "FAIL"
		if ok {
			word = "ok"
			good++
		} else {
			failed++
		}
		fmt.Printf("%-4s %-22s %s\n", word, c.name, figures)
	}
	fmt.Printf("%d passed, %d failed\n", good, failed)
	return failed == 0 && good > 0, nil
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](v T, err error) T {
	check(err)
	return v
}
