package paths

import (
	"cmp"
	"math/bits"
	"net/netip"
	"slices"
	"strings"
)

// end is one side of a candidate.
type end struct {
	*Address
	ip    netip.Addr
	route Route
	// slot identifies the main address that this end gives a rail, and nic its NIC. Both are unique across the two hosts.
	slot, nic int
	// spare addresses fill no slot.
	spare bool
	// stray means that this end does not send on its own NIC.
	stray bool
}

// candidate is a path that may work.
type candidate struct {
	Path
	ends [2]end // local, remote
	// labeled ends have the same plane label; near ones are in one subnet.
	labeled, near bool
	lastResort    bool
	preferred     bool
	chosenSetup   bool  // see round.chooseSetups
	rail          *Rail // nil unless a rail runs on the path
}

// endsOf numbers a host's addresses from base.
func endsOf(list []Address, base int, address func(*Address) string) []end {
	type device struct{ kind, nic string }
	nics, mains := make(map[string]int), make(map[device]int)
	for i := len(list) - 1; i >= 0; i-- {
		a := &list[i]
		if nics[a.link()] = base + i; !a.Secondary && !a.Away && a.NIC != "" {
			mains[device{a.Kind, a.NIC}] = base + i
		}
	}
	ends := make([]end, len(list))
	for i := range list {
		a := &list[i]
		e := end{Address: a, ip: IP(address(a)), slot: base + i, nic: nics[a.link()]}
		if a.Secondary || a.Away {
			main, hasMain := mains[device{a.Kind, a.NIC}]
			switch {
			case a.Away: // it keeps its slot until the NIC is renumbered
				e.spare = hasMain || a.Secondary
			case hasMain:
				e.slot = main
			default:
				e.spare = true
			}
		}
		ends[i] = e
	}
	return ends
}

func (t *Topology) allEnds() (local, remote []end) {
	return endsOf(t.Local.Addresses, 0, func(a *Address) string { return a.Bound }),
		endsOf(t.Remote.Addresses, len(t.Local.Addresses), func(a *Address) string { return a.Address })
}

// candidates lists the paths that may work and those that have a rail, best first.
func (t *Topology) candidates(rails []Rail) []*candidate {
	running := make(map[Path]*Rail, len(rails))
	for i := range rails {
		running[rails[i].Path] = &rails[i]
	}
	var list []*candidate
	seen := make(map[Pair]bool)
	locals, remotes := t.allEnds()
	for _, l := range locals {
		for _, r := range remotes {
			pair := Pair{l.Bound, r.Address.Address}
			if seen[pair] {
				continue
			}
			fits := t.fit(l.Address, r.Address) == nil
			l.route, r.route = t.Local.Routes[pair], t.Remote.Routes[Pair{r.Bound, l.Address.Address}]
			for _, p := range []Path{{pair, false, false}, {pair, true, false}, {pair, false, true}, {pair, true, true}} {
				possible := fits && (!p.PinLocal || l.route.Pinnable) && (!p.PinRemote || r.route.Pinnable && r.PinnedPort != 0)
				if possible || running[p] != nil && l.Kind == r.Kind {
					c := newCandidate(p, l, r)
					c.rail, c.lastResort = running[p], c.lastResort || !fits
					list, seen[pair] = append(list, c), true
				}
			}
		}
	}
	slices.SortStableFunc(list, compare)
	return list
}

// dataCandidates returns the candidates that may have a rail.
func (t *Topology) dataCandidates(rails []Rail) []*candidate {
	return filter(t.candidates(rails), (*candidate).forData)
}

func newCandidate(p Path, l, r end) *candidate {
	l.stray, r.stray = !p.PinLocal && l.route.Strays(l.NIC), !p.PinRemote && r.route.Strays(r.NIC)
	return &candidate{
		Path: p, ends: [2]end{l, r}, lastResort: l.spare || r.spare, labeled: l.Plane != "" && l.Plane == r.Plane,
		near: l.Subnet.Contains(r.ip.WithZone("")) || l.ip.IsLoopback() && r.ip.IsLoopback(),
	}
}

// routed is false for loopback and for transports with their own notation. Those pair in list order, and stay paired.
func (c *candidate) routed() bool { return c.ends[0].ip.IsValid() && !c.ends[0].ip.IsLoopback() }

// cost is 0 if both ends send on their own NIC, and highest if one has no route.
func (c *candidate) cost() (n int) {
	for i := range c.ends {
		switch e := &c.ends[i]; {
		case e.stray && e.route.Unreachable:
			n += 4
		case e.stray:
			n += 2 - i
		}
	}
	return n
}

// unpinned reports whether the local end strays although it could be pinned. Dialing such a path can make the peer's ARP cache point
// at the wrong NIC, which breaks the pinned path.
func (c *candidate) unpinned() bool { return c.ends[0].stray && c.ends[0].route.Pinnable }

func (c *candidate) away() bool      { return c.ends[0].Away || c.ends[1].Away }
func (c *candidate) down() bool      { return c.ends[0].Down || c.ends[1].Down }
func (c *candidate) secondary() bool { return c.ends[0].Secondary || c.ends[1].Secondary }
func (c *candidate) up() bool        { return c.rail != nil && c.rail.State == Up }

// first orders true before false.
func first(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}

// compareClass orders candidates by what is known to matter.
func compareClass(a, b *candidate) int {
	return cmp.Or(first(a.preferred, b.preferred), first(!a.lastResort, !b.lastResort), first(a.labeled, b.labeled),
		first(a.near, b.near), cmp.Compare(a.cost(), b.cost()), cmp.Compare(a.roleRank(), b.roleRank()),
		first(!a.secondary(), !b.secondary()), first(a.routed(), b.routed()))
}

// compare breaks ties by address, so that neither list order nor history matters: sites tend to number NICs alike on all hosts.
func compare(a, b *candidate) int {
	if c := compareClass(a, b); c != 0 {
		return c
	}
	running := first(a.rail != nil, b.rail != nil)
	if !a.routed() {
		return running
	}
	return cmp.Or(cmp.Compare(b.affinity(), a.affinity()), a.ends[0].ip.Compare(b.ends[0].ip), a.ends[1].ip.Compare(b.ends[1].ip), running)
}

// affinity is the number of leading bytes that two addresses in different subnets share.
func (c *candidate) affinity() int {
	if c.near {
		return 0
	}
	return CommonBits(c.ends[0].ip, c.ends[1].ip) / 8
}

// CommonBits returns the number of leading bits that two addresses share.
func CommonBits(a, b netip.Addr) (n int) {
	x, y := a.AsSlice(), b.AsSlice()
	for i := range min(len(x), len(y)) {
		n += bits.LeadingZeros8(x[i] ^ y[i])
		if x[i] != y[i] {
			break
		}
	}
	return n
}

// Candidates returns every path between addresses that are present, best first.
func (t *Topology) Candidates() []Path {
	all := t.candidates(nil)
	slices.SortStableFunc(all, func(a, b *candidate) int {
		if c := compareClass(a, b); c != 0 || a.routed() {
			return c
		}
		return cmp.Compare(CommonBits(b.ends[0].ip, b.ends[1].ip)/8, CommonBits(a.ends[0].ip, a.ends[1].ip)/8)
	})
	var list []Path
	for _, c := range all {
		if !c.away() {
			list = append(list, c.Path)
		}
	}
	return list
}

// Checklist returns the variants of each pair that a diagnosis tries, best first. It leaves out last resorts, and paths whose dial
// could break a pinned rail, unless they are in use.
func (t *Topology) Checklist(running []Path) (list [][]Path) {
	index := make(map[Pair]int)
	for _, c := range t.dataCandidates(nil) {
		harmful := c.unpinned() && (!c.rdma() || slices.ContainsFunc(running, c.endangers))
		if (c.lastResort || harmful || c.ends[1].DialOnly) && !slices.Contains(running, c.Path) {
			continue
		}
		if _, known := index[c.Pair]; !known {
			index[c.Pair], list = len(list), append(list, nil)
		}
		list[index[c.Pair]] = append(list[index[c.Pair]], c.Path)
	}
	slices.SortStableFunc(list, func(a, b []Path) int {
		return cmp.Or(IP(a[0].Local).Compare(IP(b[0].Local)), IP(a[0].Remote).Compare(IP(b[0].Remote)))
	})
	return list
}

// Unpaired is an address that fits none of the other host's. One of Local and Remote is empty.
type Unpaired struct {
	Pair
	Why error
}

// IsSharedMemory reports whether an address is one of package rail/shm. Those belong to no NIC, and reach only each other.
func IsSharedMemory(address string) bool {
	id, found := strings.CutPrefix(address, "shm:")
	return found && strings.Trim(id, "0123456789") != "" // digits are the port of a host that is named shm
}

// optional reports whether it is normal for an address to have no partner.
func (a *Address) optional() bool { return a.Secondary || IsSharedMemory(a.Address) }

func (t *Topology) unpaired(all []*candidate) (list []Unpaired) {
	locals, remotes := t.allEnds()
	if len(locals) == 0 || len(remotes) == 0 {
		return nil
	}
	fits := slotsOf(all)
	for _, l := range locals {
		if why := t.fit(l.Address, remotes[0].Address); why != nil && !l.optional() && fits[l.slot] == 0 {
			list = append(list, Unpaired{Pair{Local: l.Bound}, why})
		}
	}
	for _, r := range remotes {
		if why := t.fit(locals[0].Address, r.Address); why != nil && !r.optional() && fits[r.slot] == 0 {
			list = append(list, Unpaired{Pair{Remote: r.Address.Address}, why})
		}
	}
	return list
}
