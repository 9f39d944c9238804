package main

import (
	"flag"
	"fmt"
	"log"
	"os"
	"regexp"
	"time"

	"railyard/test/internal/nodeproc"
	"railyard/test/lab"
)

// check is one broadcast. Its fault hits the victim, a host's number, after a share of the time of one get.
type check struct {
	name   string
	floor  float64
	victim int
	after  float64
	fault  func(s *site, host int)
}

func slow(s *site, host int)       { s.shape(host, rate/10, rate/10) }
func slowSender(s *site, host int) { s.shape(host, rate/10, rate) }
func kill(s *site, host int)       { s.nodes[host].Kill() }
func freeze(s *site, host int)     { try(s.nodes[host].Pause()) }

var checks = []check{
	{"healthy", 1.5, 0, 0, nil},
	{"slow", 1.8, 4, 0, slow},
	{"slow-first", 1.8, 1, 0, slow},
	{"slow-sender", 1.8, 4, 0, slowSender},
	{"killed", 1.8, 4, 0.5, kill},
	{"frozen", 1.8, 4, 0.5, freeze},
}

func main() {
	nodeproc.Serve(startNode)
	only := flag.String("run", "", "run the checks that match this regular expression")
	members := flag.Int("members", 8, "the number of members, from 4 to 200")
	size := flag.Int("size", 64<<20, "the bytes to broadcast")
	flag.Parse()
	pattern, err := regexp.Compile(*only)
	if err != nil || flag.NArg() > 0 || *members < 4 || *members > 200 || *size < smallSize {
		log.Fatal("broadcast: invalid arguments; see --help")
	}
	try(lab.Enter())
	missed := 0
	report := func(name string, took, against time.Duration, floor float64) {
		ratio, word := float64(took)/float64(against), "ok"
		if ratio > floor {
			missed, word = 1, "MISS"
		}
		fmt.Printf("%-4s %-12s %.2f times %v (floor %.1f)\n", word, name, ratio, against.Round(time.Microsecond), floor)
	}
	for _, c := range checks {
		if pattern.MatchString(c.name) {
			s := newSite(*members, *size)
			one := s.oneGet()
			report(c.name, s.broadcast(c, one), one, c.floor)
			s.close()
		}
	}
	if pattern.MatchString("small") {
		s := newSite(*members, *size)
		medians := call(s.nodes[0], smallCommand, 500)
		report("small", medians.Broadcast, medians.AskAll, 2)
		s.close()
	}
	os.Exit(missed)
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
