package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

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
	// settle is how long the loads run before they are measured.
	settle = 2 * time.Second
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

func duplexCells() (all []cell) {
	for _, s := range shapes {
		for _, load := range []string{"puts", "flood"} {
			name, floors := s.name+"/"+load, [2]float64{tcpFloor, tcpFloor}
			if name == "lines/flood" {
				name, floors[0] = name+"/known-idle-rail", idleRailFloor
			}
			all = append(all, cell{name: name, run: func(o options) (string, bool, error) { return s.compare(o, load, floors) }})
		}
	}
	return all
}

// compare judges a load against plain TCP, with a floor for each direction.
func (s shape) compare(o options, load string, floors [2]float64) (figures string, ok bool, err error) {
	tcp, err := s.measure(o, plainTCP)
	if err != nil {
		return "", false, err
	}
	got, err := s.measure(o, load)
	health, ok := got.health(load)
	for way, name := range []string{"out", "back"} {
		part := got.rates[way] / tcp.rates[way]
		ok = ok && part >= floors[way]
		figures += fmt.Sprintf("%s %3.0f Mbit/s, %.2f of TCP; ", name, got.rates[way]*8/1e6, part)
	}
	if load == "puts" && len(s.flows) > 2 && s.flows[0].to == 0 { // an incast
		share := slices.Min(got.sent) * float64(s.peers) / got.rates[1]
		ok = ok && share >= steergen.ShareFloor
		figures += fmt.Sprintf("least share %.2f; ", share)
	}
	return figures + health, ok, err
}

func (s shape) measure(o options, load string) (t totals, err error) {
	l, err := lab.New(lab.Options{Rails: 2, Rates: []int64{s.out}, BackRate: s.back})
	if err != nil {
		return t, err
	}
	defer func() { err = errors.Join(err, l.Close()) }()
	ctx, cancel := context.WithTimeout(context.Background(), settle+o.window+patience)
	defer cancel()
	var nodes site
	defer nodes.close()
	side, program := lab.A, ""
	for range 1 + s.peers {
		config := nodeConfig{Hosts: []string{l.Address(side, 0).String(), l.Address(side, 1).String()}}
		if err := nodes.add(ctx, config, nodeproc.Options{Within: l.Within(side), Program: program}); err != nil {
			return t, err
		}
		side, program = lab.B, o.peer
	}
	if err := nodes.start(ctx, load, s.flows); err != nil {
		return t, err
	}
	return nodes.measure(ctx, settle, o.window)
}
