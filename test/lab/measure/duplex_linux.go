package main

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"railyard/internal/support/figure"
	"railyard/test/internal/nodeproc"
	"railyard/test/internal/steergen"
	"railyard/test/lab"
)

const (
	// tcpFloor is the part of plain TCP's rate that each direction must get.
	tcpFloor = 0.85
	// idleRailFloor replaces it for a known weakness. A flood on the slow direction of asymmetric lines distorts the rates and round
	// trips that the fast direction measures, which then leaves a rail idle for a while. It usually gets over 0.9, but as little as 0.63
	// on a busy machine. One rail alone gets 0.5.
	idleRailFloor = 0.6
	// duplexSettle is how long the loads run before they are measured.
	duplexSettle = 2 * time.Second
)

// shape is a hub, its peers behind two shared links, and the flows between them.
type shape struct {
	name      string
	out, back int64 // bits per second of each link, from the hub and towards it
	peers     int
	flows     []flow
}

var shapes = []shape{
	{"fan-out", 200e6, 200e6, 4, []flow{{0, 1}, {0, 2}, {0, 3}, {0, 4}, {1, 0}}},
	{"incast", 200e6, 200e6, 4, []flow{{1, 0}, {2, 0}, {3, 0}, {4, 0}, {0, 1}}},
	{"lines", 400e6, 40e6, 1, []flow{{0, 1}, {1, 0}}},
}

func duplexSuite() func(*report) {
	return floodSuite(func(r *report, o floodOptions) {
		for _, s := range shapes {
			for _, load := range []string{"puts", "flood"} {
				name, floors := s.name+"/"+load, [2]float64{tcpFloor, tcpFloor}
				if name == "lines/flood" {
					name, floors[0] = name+"/known-idle-rail", idleRailFloor
				}
				r.run(name, func() { s.compare(r, o, load, floors) })
			}
		}
	})
}

// compare judges a load against plain TCP, with a floor for each direction.
func (s shape) compare(r *report, o floodOptions, load string, floors [2]float64) {
	tcp := s.measure(o, plainTCP)
	got := s.measure(o, load)
	health, ok := got.health(r, load)
	var figures strings.Builder
	for way, name := range []string{"out", "back"} {
		part := got.rates[way] / tcp.rates[way]
		ok = r.meets(figure.Figure{Name: name + ", share of TCP", Value: part, Rate: true, Limit: floors[way]}) && ok && part > 0
		fmt.Fprintf(&figures, "%s %3.0f Mbit/s, %.2f of TCP; ", name, got.rates[way]*8/1e6, part)
	}
	if load == "puts" && len(s.flows) > 2 && s.flows[0].to == 0 { // an incast
		share := slices.Min(got.sent) * float64(s.peers) / got.rates[1]
		ok = r.meets(figure.Figure{Name: "least share", Value: share, Rate: true, Limit: steergen.ShareFloor}) && ok
		fmt.Fprintf(&figures, "least share %.2f; ", share)
	}
	r.expect(ok, "%s", figures.String()+health)
}

func (s shape) measure(o floodOptions, load string) floodTotals {
	l := must(lab.New(lab.Options{Rails: 2, Rates: []int64{s.out}, BackRate: s.back}))
	defer func() { try(l.Close()) }()
	var hosts floodSite
	defer hosts.nodes.kill()
	side, program := lab.A, o.hub
	for range 1 + s.peers {
		addresses := []string{l.Address(side, 0).String(), l.Address(side, 1).String()}
		hosts.add(addresses, nodeproc.Options{Within: l.Within(side), Program: program})
		side, program = lab.B, o.peer
	}
	hosts.start(load, s.flows)
	return hosts.measure(duplexSettle, o.window)
}
