package main

import (
	"fmt"
	"math/rand/v2"
)

type layout string

const (
	direct    layout = "direct"     // a cable and a subnet for each pair of NICs
	oneSubnet layout = "one-subnet" // one switch
	oneSwitch layout = "one-switch" // one switch, a subnet for each pair
	fabric    layout = "fabric"     // one router; each NIC has a subnet and a default route
	ecmp      layout = "ecmp"       // the same with one multipath default route
	planes    layout = "planes"     // a router for each pair, and a route to each plane
	defaults  layout = "defaults"   // a router for each pair, and only default routes
)

// naming is how a node's configuration names its rails.
type naming string

const (
	byNIC     naming = "nics"
	byAddress naming = "addresses"
	wildcard  naming = "wildcard"
)

// spec describes a network and the nodes on it. Arrays are indexed by host.
type spec struct {
	seed   uint64
	layout layout
	nics   [2]int
	ipv6   bool
	// rules are source routing rules, and strictARP is arp_ignore=1 with arp_announce=2.
	rules     [2]bool
	strictARP bool
	rpFilter  [2]int
	naming    [2]naming
	// sends says which nodes have a load. Host 0 connects first in any case.
	sends [2]bool
}

func pick[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

func generate(seed uint64) spec {
	r := rand.New(rand.NewPCG(seed, 0))
	layouts := []layout{direct, oneSubnet, oneSwitch, fabric, ecmp, planes, defaults}
	s := spec{
		seed: seed, layout: layouts[seed%uint64(len(layouts))], ipv6: r.IntN(3) == 0, strictARP: r.IntN(3) == 0,
		sends: pick(r, [2]bool{true, false}, [2]bool{false, true}, [2]bool{true, true}),
	}
	for h := range 2 {
		s.nics[h], s.rules[h], s.rpFilter[h] = pick(r, 1, 2, 2, 3, 4), r.IntN(2) == 0, r.IntN(3)
		s.naming[h] = pick(r, byNIC, byNIC, byAddress, wildcard)
	}
	if r.IntN(2) == 0 { // most sites set their hosts up alike
		s.nics[1], s.rules[1], s.rpFilter[1] = s.nics[0], s.rules[0], s.rpFilter[0]
	}
	return s
}

func (s spec) String() string {
	return fmt.Sprintf("seed %d %s nics=%v ipv6=%t rules=%v arp=%t rp_filter=%v rails=%v sends=%v",
		s.seed, s.layout, s.nics, s.ipv6, s.rules, s.strictARP, s.rpFilter, s.naming, s.sends)
}

func (s spec) switched() bool { return s.layout == oneSubnet || s.layout == oneSwitch }
func (s spec) routed() bool   { return !s.switched() && s.layout != direct }

// separable reports whether the host settings let each NIC have its own path.
func (s spec) separable() bool {
	switch {
	case s.ipv6:
		return true
	case s.switched() && !s.strictARP:
		return false
	case s.layout == direct || s.layout == planes || s.layout == oneSwitch || s.layout == ecmp:
		return true
	}
	return (s.rules[0] || s.rpFilter[0] != 1) && (s.rules[1] || s.rpFilter[1] != 1)
}
