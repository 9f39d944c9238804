package rail

import (
	"net/netip"
	"slices"
	"strings"
)

// Wildcard reports whether the binding stands for every usable NIC and loopback: ":7400" or "[::]:7400" for both IP families,
// "0.0.0.0:7400" for IPv4.
func (b Binding) Wildcard() bool {
	return b.Kind == KindTCP && !b.Follows() && b.addrPort().Addr().IsUnspecified()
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

func (b Binding) validateWildcard() error {
	if b.Advertise != "" || b.Plane != "" || b.Device != "" || b.Port != 0 {
		return refuse("Address", b.Address, "it stands for every NIC, so Advertise, Plane and Device do not apply: name each NIC, "+
			"or set Config.Advertise")
	}
	return nil
}

// expand returns the bindings that a wildcard stands for. A NIC that another binding names is left to that binding.
func (b Binding) expand(named []Binding, host Host) (list []Binding) {
	at := b.addrPort()
	add := func(nic string, ip netip.Addr) {
		one := b
		one.Name, one.Address = nic, netip.AddrPortFrom(ip, at.Port()).String()
		if !slices.ContainsFunc(named, func(n Binding) bool { return n.Follows() && n.Name == nic || n.addrPort().Addr() == ip }) {
			list = append(list, one)
		}
	}
	for _, v4 := range []bool{true, false} {
		for _, d := range host.Cards {
			i := slices.IndexFunc(d.Addresses, func(p netip.Prefix) bool { return p.Addr().Is4() == v4 })
			if d.Usable && i >= 0 && (v4 || at.Addr().Is6()) {
				add(d.Name, d.Addresses[i].Addr())
			}
		}
	}
	add("", netip.AddrFrom4([4]byte{127, 0, 0, 1}))
	return list
}
