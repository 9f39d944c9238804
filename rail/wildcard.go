package rail

import (
	"cmp"
	"net/netip"
	"path"
	"slices"
	"strconv"
	"strings"
)

// This file has the bindings that stand for several NICs: the wildcard, subnets and name patterns.

// Wildcard reports whether the binding listens at every address of the host, and has rails on every usable NIC: ":7400" or "[::]:7400"
// for both IP families, "0.0.0.0:7400" for IPv4.
func (b Binding) Wildcard() bool {
	return b.Kind == KindTCP && !b.Follows() && b.addrPort().Addr().IsUnspecified()
}

// Group reports whether the binding stands for any number of NICs: it is the wildcard, a subnet or a name pattern.
func (b Binding) Group() bool {
	_, _, isSubnet := b.subnet()
	return b.Wildcard() || isSubnet || b.Follows() && isPattern(b.Name)
}

// Excluding leaves interfaces out of a wildcard, subnet or name pattern. Each pattern is a name such as "docker*" (see [path.Match]),
// or a subnet such as "172.16.0.0/12".
func Excluding(patterns ...string) BindingOption {
	return func(b *Binding) { b.Exclude = strings.Join(patterns, excludeSeparator) }
}

const excludeSeparator = "+"

// Excludes reports whether Exclude matches an interface's name or an address on it.
func (b Binding) Excludes(nic string, ip netip.Addr) bool {
	return b.Exclude != "" && slices.ContainsFunc(strings.Split(b.Exclude, excludeSeparator), func(pattern string) bool {
		subnet, err := netip.ParsePrefix(pattern)
		return err == nil && subnet.Contains(ip) || matches(pattern, nic)
	})
}

// Covers reports whether a [Binding.Group] includes an address on an interface. The invalid address stands for an interface without one.
func (b Binding) Covers(nic string, ip netip.Addr) bool {
	switch subnet, _, isSubnet := b.subnet(); {
	case b.Excludes(nic, ip):
		return false
	case isSubnet:
		return subnet.Contains(ip)
	case b.Wildcard():
		return !ip.Is6() || b.addrPort().Addr().Is6()
	}
	return b.Follows() && matches(b.Name, nic)
}

func isPattern(name string) bool { return strings.ContainsAny(name, "*?[") }

func matches(pattern, name string) bool {
	ok, _ := path.Match(strings.ReplaceAll(pattern, "[!", "[^"), name) // Validate rejects malformed patterns
	return ok
}

// subnet parses an Address such as "10.0.0.0/16:7400", "[fd00::/48]:7400" or "fd00::/48".
func (b Binding) subnet() (subnet netip.Prefix, port uint16, ok bool) {
	text := b.Address
	if colon := strings.LastIndexByte(text, ':'); colon > strings.IndexByte(text, '/') {
		n, err := strconv.ParseUint(text[colon+1:], 10, 16)
		if err != nil {
			return subnet, 0, false
		}
		text, port = text[:colon], uint16(n)
	}
	subnet, err := netip.ParsePrefix(strings.TrimSuffix(strings.TrimPrefix(text, "["), "]"))
	return subnet, port, err == nil && b.Kind == KindTCP
}

// addrPort parses Address, taking an empty host for "::". The result is invalid if that fails.
func (b Binding) addrPort() netip.AddrPort {
	address := b.Address
	if strings.HasPrefix(address, ":") {
		address = "[::]" + address
	}
	ap, _ := netip.ParseAddrPort(address)
	return netip.AddrPortFrom(ap.Addr().Unmap(), ap.Port())
}

// At returns the binding for one address of a NIC, with the port and the settings of b.
//
// Plumbing: applications do not need it.
func (b Binding) At(nic string, ip netip.Addr) Binding {
	_, port, isSubnet := b.subnet()
	if !isSubnet {
		port = b.addrPort().Port()
	}
	b.Name, b.Address, b.Exclude = nic, netip.AddrPortFrom(ip, port).String(), ""
	return b
}

func (b Binding) validateGroup() error {
	switch subnet, _, isSubnet := b.subnet(); {
	case b.Wildcard() && (b.Advertise != "" || b.Plane != "" || b.Device != "" || b.Port != 0):
		return refuse("Address", b.Address, "it stands for every NIC, so Advertise, Plane and Device do not apply: name each NIC, "+
			"or set Config.Advertise")
	case b.Advertise != "" || b.Device != "" || b.Port != 0:
		return refuse("Address", b.String(), "it stands for several NICs, so Advertise and Device do not apply: name each NIC, "+
			"or set Config.Advertise")
	case isSubnet && subnet != subnet.Masked():
		return refuse("Address", b.Address, "an IP address takes no prefix length: write "+subnet.Addr().String()+
			" for the address, or "+subnet.Masked().String()+" for its subnet")
	case b.Follows() && !validPattern(b.Name):
		return refuse("Name", b.Name, `must be a NIC name or a pattern such as "eth*"`)
	case b.Follows():
		return b.validateNamedNIC()
	}
	return nil
}

func (b Binding) validateExclude() error {
	if b.Exclude == "" {
		return nil
	}
	if !b.Group() {
		return refuse("Exclude", b.Exclude, "it applies only to the wildcard, a subnet or a name pattern")
	}
	for pattern := range strings.SplitSeq(b.Exclude, excludeSeparator) {
		_, notAddress := netip.ParseAddr(pattern)
		if _, notSubnet := netip.ParsePrefix(pattern); notSubnet != nil && (notAddress == nil || !validPattern(pattern)) {
			return refuseExclude(b.Exclude)
		}
	}
	return nil
}

func refuseExclude(value string) error {
	return refuse("Exclude", value, `want NIC names, patterns or subnets joined by "+", such as "docker*+172.16.0.0/12"`)
}

func validPattern(pattern string) bool {
	_, err := path.Match(pattern, "")
	return err == nil && pattern != "" && !strings.ContainsAny(pattern, "/:, ")
}

// expand returns the main address of each NIC of a group. Addresses that one of the narrower bindings selects are left to that binding.
func (b Binding) expand(narrower []Binding, host Host) (list []Binding) {
	add := func(nic string, ip netip.Addr) {
		if !slices.ContainsFunc(narrower, func(n Binding) bool { return n.Covers(nic, ip) || n.addrPort().Addr() == ip }) {
			list = append(list, b.At(nic, ip))
		}
	}
	families := []func(netip.Addr) bool{netip.Addr.IsValid}
	if b.Wildcard() {
		families = []func(netip.Addr) bool{netip.Addr.Is4, netip.Addr.Is6}
	}
	for _, inFamily := range families {
		for _, d := range host.bridgesLast() {
			i := slices.IndexFunc(d.Addresses, func(p netip.Prefix) bool { return inFamily(p.Addr()) && b.Covers(d.Name, p.Addr()) })
			if i >= 0 && (d.Usable || !b.Wildcard()) {
				add(d.Name, d.Addresses[i].Addr())
			}
		}
	}
	if loopback := netip.AddrFrom4([4]byte{127, 0, 0, 1}); b.Wildcard() && b.Covers("lo", loopback) {
		add("", loopback)
	}
	return list
}

// bridgesLast returns the NICs in the order in which they may name a node. A new bridge must not change the name.
func (h Host) bridgesLast() []Device {
	rank := map[string]int{kindBridge: 1}
	return slices.SortedStableFunc(slices.Values(h.Cards), func(a, b Device) int { return cmp.Compare(rank[a.Kind], rank[b.Kind]) })
}

// narrowerThan returns the bindings that take precedence over the group at index i: single NICs and addresses, earlier subnets and
// patterns, and all of those over the wildcard.
func narrowerThan(named []Binding, i int) (list []Binding) {
	for k, b := range named {
		if !b.Group() || !b.Wildcard() && (k < i || named[i].Wildcard()) {
			list = append(list, b)
		}
	}
	return list
}
