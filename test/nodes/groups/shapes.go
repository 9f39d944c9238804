package main

import (
	"fmt"
	"math"
	"math/rand/v2"
	"regexp"
	"runtime/debug"
	"slices"
	"testing"
	"time"

	"railyard/internal/support/figure"
	"railyard/internal/support/seeds"
)

// shape is a network and a group on it, drawn from a seed. Node 0 is the owner.
type shape struct {
	kind       string
	size, nics int
	nodes      []place
	distance   []time.Duration // by site: the round trip to the owner's site, or within it
	down, up   int             // the bytes per second of a line between two sites, away from the owner and toward it; 0: no limit
	late       int             // so many nodes, the last ones, are added after the broadcasts
}

// place is where a node is. A firewall separates members of different zones.
type place struct {
	site, zone    int
	send, receive int  // the bytes per second of each NIC. Where sites share a line, only that is limited.
	slow          bool // nobody waits for it
}

// between draws evenly on a logarithmic scale.
func between[T ~int | ~int64](random *rand.Rand, least, most T) T {
	return T(float64(least) * math.Pow(float64(most)/float64(least), random.Float64()))
}

var shapeKinds = []string{"even", "line", "distant", "asymmetric", "mixed", "firewall"}

func drawShape(seed uint64) shape {
	random := rand.New(rand.NewPCG(seed, 1))
	members, rate := between(random, 2, 21), between(random, 125_000, 1_250_000_000)
	s := shape{kind: shapeKinds[seed%uint64(len(shapeKinds))], nics: between(random, 1, 5),
		distance: []time.Duration{between(random, 50*time.Microsecond, time.Millisecond)}}
	s.size = min(between(random, 128<<10, 8<<20), max(4*rate, 256<<10), 48<<20/members)
	s.nodes = slices.Repeat([]place{{send: rate, receive: rate}}, 1+members)
	switch s.kind {
	case "line":
		s.nics, s.down = 1, min(rate, 125_000_000)
		s.up = s.down / []int{1, 1, 10}[random.IntN(3)]
		s.drawSites(random, 2)
	case "distant":
		s.drawSites(random, between(random, 2, 6))
	case "asymmetric":
		s.nics, s.distance[0] = 1, between(random, time.Millisecond, 40*time.Millisecond)
		rate = between(random, 1_250_000, 125_000_000)
		line := rate / between(random, 1, 10)
		s.size = min(s.size, 4*line)
		s.nodes = slices.Repeat([]place{{send: line / between(random, 4, 20), receive: line}}, 1+members)
		s.nodes[0] = place{send: rate, receive: rate}
	case "mixed":
		for _, i := range random.Perm(members)[:1+random.IntN(members/2)] {
			slow := max(rate/between(random, 3, 100), 12_500)
			s.nodes[1+i] = place{send: slow, receive: slow, slow: true}
		}
	case "firewall":
		s.late = 1 + random.IntN(min(members-1, 6))
		for i := range s.late {
			s.nodes[members-i].zone = 1
		}
	}
	return s
}

// drawSites deals the members over so many sites, of which some may stay empty.
func (s *shape) drawSites(random *rand.Rand, sites int) {
	for range sites - 1 {
		s.distance = append(s.distance, between(random, 2*time.Millisecond, 80*time.Millisecond))
	}
	for i := range s.nodes[1:] {
		s.nodes[1+i].site = random.IntN(sites)
	}
}

// at returns the number of members at a site.
func (s shape) at(site int) (members int) {
	for _, p := range s.nodes[1:] {
		if p.site == site {
			members++
		}
	}
	return members
}

// copyTime returns the time that one copy needs to reach a member that is not slow.
func (s shape) copyTime() time.Duration {
	rate := s.down
	if rate == 0 {
		rate = s.nics * s.nodes[1+slices.IndexFunc(s.nodes[1:], func(p place) bool { return !p.slow })].receive
	}
	return time.Duration(s.size)*time.Second/time.Duration(rate) + slices.Max(s.distance)
}

func (s shape) String() string {
	var members []int
	for site := range s.distance {
		members = append(members, s.at(site))
	}
	return fmt.Sprintf("%s: %d KiB to %v members at %v, %d NICs, one copy in %v", s.kind, s.size>>10, members, s.distance, s.nics,
		s.copyTime().Round(10*time.Microsecond))
}

// faults returns what is wrong with an outcome. The limits are wide, since the order in which goroutines run changes each figure.
func (s shape) faults(o outcome) (faults []string) {
	check := func(ok bool, format string, args ...any) {
		if !ok {
			faults = append(faults, fmt.Sprintf(format, args...))
		}
	}
	members := len(s.nodes) - 1
	if s.kind == "line" && s.distance[1] > 4*s.distance[0] && s.at(0) > 1 && s.at(1) > 1 {
		check(o.crossings < 2, "a version crosses the line %.1f times", o.crossings)
	}
	if s.kind != "mixed" && s.kind != "firewall" {
		check(o.lost <= (1+laterVersions)*members, "%d healthy connections are lost", o.lost)
	}
	if s.kind == "even" {
		check(o.call < callLimit(o), "a call waits %v, and beside a put %v", o.call, o.callBesidePut)
	}
	check(o.joined < 2*time.Second+time.Duration(2*s.late)*s.copyTime(), "%d late members are live after %v", s.late, o.joined)
	return faults
}

// checkShapes prints a line for each seed. Its figures are in milliseconds.
func checkShapes(t *testing.T, kinds *regexp.Regexp, chosen *seeds.Range, keepGoing bool) {
	debug.SetGCPercent(400)
	for seed := range chosen.All() {
		s := drawShape(seed)
		if !kinds.MatchString(s.kind) {
			continue
		}
		o := s.run(t)
		ms := func(d time.Duration) float64 { return d.Seconds() * 1e3 }
		figure.Figure{Name: fmt.Sprintf("shape %d, %s: ms", seed, s.kind), Value: ms(o.usual)}.Check()
		fmt.Printf("seed %d first %.2f usual %.2f call %.1f beside-put %.1f joined %.1f crossings %.1f lost %d (%v)\n", seed,
			ms(o.first), ms(o.usual), ms(o.call), ms(o.callBesidePut), ms(o.joined), o.crossings, o.lost, s)
		for _, fault := range s.faults(o) {
			fmt.Printf("seed %d: %s\n", seed, fault)
			t.Fail()
		}
		if t.Failed() && !keepGoing {
			return
		}
	}
}

// checkCalls times the slowest call during a broadcast to 15 members that have one NIC each.
func checkCalls(t *testing.T, names *regexp.Regexp) {
	for _, mbit := range []int{1, 10, 100} {
		name, rate := fmt.Sprintf("calls-%dM", mbit), mbit*125_000
		if !names.MatchString(name) {
			continue
		}
		s := shape{kind: "even", size: min(8*rate, 4<<20), nics: 1, distance: []time.Duration{labRoundTrip},
			nodes: slices.Repeat([]place{{send: rate, receive: rate}}, 16)}
		o := s.run(t)
		f := figure.Figure{Name: name + ": ms", Value: o.call.Seconds() * 1e3, Limit: callLimit(o).Seconds() * 1e3}
		fmt.Printf("%-4s %-10s a call waits %v, and beside a put %v; a broadcast takes %.2f times one copy, and %d connections are lost\n",
			verdict(t, f), name, o.call.Round(time.Millisecond), o.callBesidePut.Round(time.Millisecond),
			float64(o.usual)/float64(s.copyTime()), o.lost)
	}
}

func callLimit(o outcome) time.Duration { return 2*o.callBesidePut + 500*time.Millisecond }
