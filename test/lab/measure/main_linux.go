package main

import (
	"flag"
	"fmt"
	"log"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"

	"railyard/test/internal/nodeproc"
	"railyard/test/lab"
)

// suites are the subcommands. Each defines its flags, and returns the function that runs its checks once they are parsed.
var suites = map[string]func() func(*report){
	"alarms":    alarmsSuite,
	"broadcast": broadcastSuite,
	"calls":     callsSuite,
	"duplex":    duplexSuite,
	"failover":  failoverSuite,
	"operator":  operatorSuite,
	"resends":   resendsSuite,
	"saturate":  saturateSuite,
	"stalls":    stallsSuite,
	"steering":  steeringSuite,
}

func main() {
	nodeproc.Serve(startNode)
	requireUsage(len(os.Args) > 1 && suites[os.Args[1]] != nil,
		"the first argument must be one of "+strings.Join(slices.Sorted(maps.Keys(suites)), ", "))
	suite := suites[os.Args[1]]()
	r := &report{print: log.New(os.Stdout, "", 0).Printf, pattern: new(regexp.Regexp)}
	flag.TextVar(r.pattern, "run", regexp.MustCompile(""), "run the checks that match this `regexp`")
	flag.BoolVar(&r.untimed, "untimed", false,
		"in alarms, calls, duplex, operator and saturate, let no figure fail that depends on the machine's speed")
	_ = flag.CommandLine.Parse(os.Args[2:]) // it exits at an error
	requireUsage(flag.NArg() == 0, "select checks with -run")
	if err := lab.Enter(); err != nil {
		log.Fatal(err)
	}
	suite(r)
	requireUsage(r.checks > 0, "-run matches no check")
	r.print("%d checks, %d missed", r.checks, r.missed)
	os.Exit(min(r.missed, 1))
}

// requireUsage exits with the message unless the arguments are valid.
func requireUsage(valid bool, message string) {
	if !valid {
		fmt.Fprintln(os.Stderr, "measure:", message)
		os.Exit(2)
	}
}
