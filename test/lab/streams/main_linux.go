package main

import (
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"railyard/internal/support/mutation"
	"railyard/internal/support/seeds"
	"railyard/test/internal/nodeproc"
	"railyard/test/lab"
)

func main() {
	nodeproc.Serve(serve)
	length := flag.Duration("time", 10*time.Second, "length of each seed")
	var chosen seeds.Range
	chosen.Flags(flag.CommandLine, 4)
	list := flag.String("streams", "1,8,512", "the numbers of concurrent streams")
	mutate := flag.Bool("mutants", false, "check that deliberate bugs are caught")
	flag.Parse()
	if *mutate {
		runner := mutation.Runner{Seeds: 40, Timeout: 10 * time.Minute, Inconclusive: []string{"liveness"}}
		os.Exit(runner.Main(os.Stdout, mutants(), true))
	}
	var counts []int
	for word := range strings.SplitSeq(*list, ",") {
		n, err := strconv.Atoi(word)
		if err != nil || n < 1 {
			log.Fatalf("--streams: %q is not a positive number", word)
		}
		counts = append(counts, n)
	}
	if *length <= 0 {
		log.Fatal("--time must be positive")
	}
	if err := lab.Enter(); err != nil {
		log.Fatal(err)
	}
	for seed := range chosen.All() {
		errs := make([]error, len(counts))
		var runs sync.WaitGroup
		for i, streams := range counts {
			runs.Go(func() { errs[i] = runSeed(seed, streams, *length) })
		}
		runs.Wait()
		if err := errors.Join(errs...); err != nil {
			fmt.Printf("seed %d: %v\nseen by: %s\n", seed, err, checker(err))
			os.Exit(1)
		}
	}
}

// checker names the kind of a failure, which has come from another process as text.
func checker(err error) string {
	if strings.Contains(err.Error(), errWrongData.Error()) {
		return "content"
	}
	return "liveness"
}
