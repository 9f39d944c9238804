package main

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

type layout string

const (
	direct    layout = "direct"     // a switch and a subnet for each plane
	oneSubnet layout = "one-subnet" // one switch
	oneSwitch layout = "one-switch" // one switch, a subnet for each plane
	fabric    layout = "fabric"     // one router; each NIC has a subnet and a default route
	ecmp      layout = "ecmp"       // the same with one multipath default route
	loopback  layout = "loopback"   // the same, and each host has its main address on lo
	planes    layout = "planes"     // a router for each plane, and a route to each plane
	defaults  layout = "defaults"   // a router for each plane, and only default routes
	ring      layout = "ring"       // a cable and a subnet between neighbors
	mesh      layout = "mesh"       // a cable between any two hosts; a host has one address on all its NICs, and a route to each peer
	meshOnLo  layout = "mesh-on-lo" // the same with the address on lo, and none on the NICs
)

var layouts = []layout{direct, oneSubnet, oneSwitch, fabric, ecmp, loopback, planes, defaults, ring, mesh, meshOnLo}

// naming is how a node's configuration names its rails.
type naming string

const (
	byNIC     naming = "nics"
	byAddress naming = "addresses"
	bySubnet  naming = "subnet"
	byPattern naming = "pattern"
	wildcard  naming = "wildcard"
	unnamed   naming = "default" // no rails are configured, so the ports are ephemeral
)

// management is the use of an extra switch that all hosts are plugged into.
type management string

const (
	noManagement management = ""
	active       management = "active"
	standby      management = "standby"
	contactOnly  management = "contact-only"
	leftOut      management = "left-out" // the nodes do not name it, or exclude it
)

// tunnel is a VXLAN between all hosts, over the first plane.
type tunnel string

const (
	noTunnel     tunnel = ""
	boundTunnel  tunnel = "bound"  // to the NIC
	routedTunnel tunnel = "routed" // by the routing table
)

// spec describes a network and the nodes on it.
type spec struct {
	seed   uint64
	layout layout
	hosts  []hostSpec
	// sessions are the pairs of hosts that talk to each other.
	sessions []sessionSpec
	// strictARP is arp_ignore=1 with arp_announce=2.
	ipv6, strictARP bool
	management      management
	// gateway gives each host a default route over the management network, to a router that does not answer.
	gateway bool
	tunnel  tunnel
	// floating is an address that host 1 has at first, and that moves to host 2.
	floating bool
	// service and processors give every host the same address; see serviceIP and processorLink.
	service, processors bool
	translation         translation
}

type hostSpec struct {
	nics, rpFilter int
	naming         naming
	// rules are source routing rules. A bridged host has its addresses on a bridge for each NIC, which also has a guest.
	rules, bridged bool
	// secondary gives each NIC a second address. labels names the plane of each rail, and siblings asks for two connections.
	secondary, labels, siblings bool
}

// sessionSpec lists the host that connects first, and then its peer. sends says which of them has a load.
type sessionSpec struct {
	hosts [2]int
	sends [2]bool
}

func pick[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

func oneIn(r *rand.Rand, n int) bool { return r.IntN(n) == 0 }

func generate(seed uint64) spec {
	r := rand.New(rand.NewPCG(seed, 0))
	s := spec{seed: seed, layout: layouts[seed%uint64(len(layouts))], ipv6: oneIn(r, 3), strictARP: oneIn(r, 2)}
	count := pick(r, 3, 3, 3, 4, 5)
	if s.meshed() {
		count = min(count, 4)
	}
	s.strictARP = s.strictARP && s.layout != meshOnLo // no NIC would answer for the address
	s.management = pick(r, noManagement, noManagement, noManagement, active, standby, contactOnly, leftOut)
	s.gateway = s.management != noManagement && !s.routed() && oneIn(r, 2)
	if !s.cabled() && s.layout != loopback && oneIn(r, 4) {
		s.tunnel = pick(r, boundTunnel, routedTunnel)
	}
	s.floating = (s.layout == direct || s.switched()) && oneIn(r, 2)
	alike := oneIn(r, 2) // most sites set their hosts up alike
	for h := range count {
		host := s.generateHost(r, h, count)
		if alike && h > 0 {
			host.nics, host.rules, host.rpFilter = s.hosts[0].nics, s.hosts[0].rules, s.hosts[0].rpFilter
		}
		s.hosts = append(s.hosts, host)
	}
	for h := 1; h < count; h++ {
		ends := [2]int{0, h}
		if s.layout == ring && !s.neighbors(0, h) && (!s.managementCarries() || !oneIn(r, 2)) {
			ends[0] = h - 1
		}
		if oneIn(r, 2) {
			slices.Reverse(ends[:])
		}
		s.sessions = append(s.sessions, sessionSpec{ends, pick(r, [2]bool{true, false}, [2]bool{false, true}, [2]bool{true, true})})
	}
	if seed%7 == 0 || seed%7 == 3 {
		s.translate(r)
	}
	s.service, s.processors = !s.ipv6 && s.translation == untranslated && oneIn(r, 3), !s.ipv6 && oneIn(r, 3)
	return s
}

// generateHost gives the hosts of a larger site fewer NICs, since the cost of a seed grows with the pairs of them.
func (s spec) generateHost(r *rand.Rand, h, count int) hostSpec {
	host := hostSpec{nics: min(pick(r, 1, 2, 2, 2, 3, 4), 7-count), rpFilter: r.IntN(3), siblings: oneIn(r, 8),
		rules: !s.cabled() && s.layout != loopback && oneIn(r, 2), bridged: !s.meshed() && oneIn(r, 4)}
	namings := []naming{byNIC, byNIC, byAddress, byAddress, wildcard, wildcard, bySubnet, byPattern}
	switch {
	case s.floating && (h == 1 || h == 2):
		namings = []naming{byAddress, wildcard}
	case s.layout == loopback || s.layout == meshOnLo:
		namings = []naming{byAddress, wildcard, bySubnet}
	case s.tunnel == noTunnel && !host.bridged && !s.meshed() && (s.management == noManagement || s.management == active):
		namings = append(namings, unnamed)
	}
	host.naming = pick(r, namings...)
	host.secondary = host.naming == wildcard && !s.meshed() && oneIn(r, 2)
	host.labels = (host.naming == byNIC || host.naming == byAddress) && !s.cabled() && s.layout != loopback && oneIn(r, 4)
	if s.layout == ring {
		host.nics = 2
	} else if s.meshed() {
		host.nics = count - 1
	}
	return host
}

func (s spec) String() string {
	words := []string{fmt.Sprint("seed ", s.seed), string(s.layout)}
	words = append(words, flagged(map[string]bool{"ipv6": s.ipv6, "strict-arp": s.strictARP, "gateway": s.gateway, "floating": s.floating,
		"service": s.service, "processors": s.processors, string(s.translation): s.translation != untranslated,
		"management=" + string(s.management): s.management != noManagement, "tunnel=" + string(s.tunnel): s.tunnel != noTunnel})...)
	for i, h := range s.hosts {
		traits := flagged(map[string]bool{"rules": h.rules, "bridged": h.bridged, "secondary": h.secondary, "labels": h.labels,
			"siblings": h.siblings, fmt.Sprint("rp_filter=", h.rpFilter): h.rpFilter != 0})
		words = append(words, fmt.Sprintf("%c%v", 'a'+i, append([]string{fmt.Sprint(h.nics), string(h.naming)}, traits...)))
	}
	return strings.Join(words, " ")
}

func flagged(words map[string]bool) (list []string) {
	for word, set := range words {
		if set {
			list = append(list, word)
		}
	}
	slices.Sort(list)
	return list
}

func (s spec) switched() bool  { return s.layout == oneSubnet || s.layout == oneSwitch }
func (s spec) meshed() bool    { return s.layout == mesh || s.layout == meshOnLo }
func (s spec) cabled() bool    { return s.meshed() || s.layout == ring }
func (s spec) routed() bool    { return !s.switched() && !s.cabled() && s.layout != direct }
func (s spec) multipath() bool { return s.layout == ecmp || s.layout == loopback }

func (s spec) managementCarries() bool { return s.management == active || s.management == standby }

// neighbors reports whether two hosts reach each other without the management network.
func (s spec) neighbors(a, b int) bool {
	count := len(s.hosts)
	return s.layout != ring || (a+1)%count == b || (b+1)%count == a
}

// weakARP reports whether one NIC may answer for the address of another, so that a host does not control where it receives.
func (s spec) weakARP() bool { return s.switched() && !s.strictARP && !s.ipv6 }

// separable reports whether the settings of two hosts let each NIC have its own path.
func (s spec) separable(ends [2]int) bool {
	switch {
	case s.weakARP():
		return false
	case s.ipv6 || !slices.Contains([]layout{oneSubnet, fabric, defaults}, s.layout):
		return true
	}
	return !slices.ContainsFunc(ends[:], func(h int) bool { return !s.hosts[h].rules && s.hosts[h].rpFilter == 1 })
}

// possiblePaths returns how many independent paths two hosts have if they are separable, or 0 if that depends on a hash.
func (s spec) possiblePaths(ends [2]int) (paths int) {
	switch {
	case s.layout == loopback:
		return 0
	case !s.cabled():
		paths = min(s.hosts[ends[0]].nics, s.hosts[ends[1]].nics)
	case s.neighbors(ends[0], ends[1]):
		paths = 1
	}
	if s.managementCarries() {
		paths++
	}
	return paths
}
