package main

import (
	"flag"
	"fmt"
	"log"
	"os"
	"regexp"
	"slices"

	"railyard/test/internal/nodeproc"
	"railyard/test/lab"
)

func main() {
	nodeproc.Serve(startNode)
	only := flag.String("run", "", "run the checks that match this regular expression")
	runs := flag.Int("runs", 3, "runs of each measurement; the median counts")
	flag.Parse()
	pattern, err := regexp.Compile(*only)
	if err != nil {
		log.Fatal(err)
	}
	chosen := slices.DeleteFunc(checks(), func(c check) bool { return !pattern.MatchString(c.name) })
	if len(chosen) == 0 || *runs < 1 {
		log.Fatal("-run must match a check such as incast-failover, and -runs must be positive")
	}
	if err := lab.Enter(); err != nil {
		log.Fatal(err)
	}
	missed := 0
	for _, c := range chosen {
		figures, ok := c.run(*runs)
		word := "ok"
		if !ok {
			missed, word = missed+1, "MISS"
		}
		fmt.Printf("%-4s %-24s %s\n", word, c.name, figures)
	}
	os.Exit(min(missed, 1))
}

// must ends the program at an error. The kernel then ends its node processes and namespaces.
func must[T any](v T, err error) T {
	try(err)
	return v
}

func try(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
