package main

import (
	"flag"
	"fmt"
	"strings"
	"time"

	"railyard/internal/support/figure"
	"railyard/test/internal/nodeproc"
)

// floodOptions are the flags of the suites saturate and duplex.
type floodOptions struct {
	window time.Duration
	// hub and peer are the programs of the first node and of the others. An empty one is this program.
	hub, peer string
}

// floodSuite defines those flags for a suite.
func floodSuite(checks func(*report, floodOptions)) func(*report) {
	window := flag.Duration("time", time.Second, "how long each check is measured")
	release := flag.String("release", "", "run all nodes with the library at this commit, or with this build of the program")
	peer := flag.String("peer", "", "the same for every node but the first")
	return func(r *report) {
		requireUsage(*window > 0, "-time must be positive")
		requireUsage(*release == "" || *peer == "", "give either -release or -peer")
		withPrograms(r, *release+*peer, func(programs []string) {
			o := floodOptions{window: *window, peer: programs[len(programs)-1]}
			if *release != "" {
				o.hub = o.peer
			}
			checks(r, o)
		})
	}
}

// floodSite is the processes of one measurement. The first is the hub.
type floodSite struct{ nodes processes }

func (s *floodSite) add(hosts []string, o nodeproc.Options) {
	config := nodeConfig{Flood: &floodRole{Hosts: hosts}}
	for _, host := range hosts {
		config.Rails = append(config.Rails, host+":0")
	}
	s.nodes.start(config, o)
}

// flow is a load from one node to another.
type flow struct{ from, to int }

// start makes each flow run a load, until the nodes are killed.
func (s *floodSite) start(load string, flows []flow) {
	for _, f := range flows {
		call(s.nodes[f.from], floodCommand, floodJob{Load: load, Node: s.nodes[f.to].Address})
	}
}

// floodTotals is what a site has done.
type floodTotals struct {
	// rates are in bytes per second, from the hub and towards it.
	rates [2]float64
	// sent has the part of the second rate that each peer has counted itself, which is that of its puts.
	sent []float64
	// lost has the cause of each lost connection, once for each end.
	lost []string
	// wire counts from the start of the nodes.
	wire wireTotals
}

// health describes the lost connections and the share of bytes sent twice, and reports whether they are what healthy rails should have.
func (t floodTotals) health(r *report, load string) (figures string, ok bool) {
	percent, limit := 100*t.wire.Copies/t.wire.All, 1.0
	if load == computing {
		limit = 5
	}
	figures = fmt.Sprintf("%.2f %% sent twice, %d connections lost", percent, (len(t.lost)+1)/2)
	ok = r.meets(figure.Figure{Name: "% sent twice", Value: percent, Limit: limit, Noise: limit / 2})
	return strings.Join(append([]string{figures}, t.lost...), "\n\t"), ok && len(t.lost) == 0
}

// measure returns the rates during the window that follows a wait, and all connections that were lost.
func (s *floodSite) measure(wait, window time.Duration) floodTotals {
	time.Sleep(wait)
	before := s.count()
	began := time.Now()
	time.Sleep(window)
	t := s.count()
	seconds := time.Since(began).Seconds()
	for way := range t.rates {
		t.rates[way] = (t.rates[way] - before.rates[way]) / seconds
	}
	for peer := range t.sent {
		t.sent[peer] = (t.sent[peer] - before.sent[peer]) / seconds
	}
	return t
}

// count returns totals whose rates are the bytes moved so far.
func (s *floodSite) count() (t floodTotals) {
	for i, p := range s.nodes {
		c := call(p, floodCountCommand, struct{}{})
		outward := min(i, 1)
		t.rates[outward] += float64(c.Sent)
		t.rates[1-outward] += float64(c.Received)
		t.lost = append(t.lost, c.Lost...)
		t.wire.All += c.Wire.All
		t.wire.Copies += c.Wire.Copies
		if i > 0 {
			t.sent = append(t.sent, float64(c.Sent))
		}
	}
	return t
}
