package rail

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	"railyard/internal/paths"
)

// LocalAddress is an address of this host, with its subnet and NIC.
//
// Plumbing: applications do not need it.
type LocalAddress struct {
	Card   string
	Prefix netip.Prefix
}

// LocalAddresses lists the addresses of all NICs, omitting those that it cannot read.
func LocalAddresses() []LocalAddress {
	nics, err := net.Interfaces()
	if err != nil {
		return nil
	}
	var list []LocalAddress
	for _, nic := range nics {
		addresses, err := nic.Addrs()
		if err != nil {
			continue
		}
		for _, a := range addresses {
			if p, err := netip.ParsePrefix(a.String()); err == nil {
				list = append(list, LocalAddress{Card: nic.Name, Prefix: p})
			}
		}
	}
	return list
}

// SharedSubnetError warns that several NICs are in one subnet, where the kernel may route all their traffic through one of them.
type SharedSubnetError struct {
	Subnet netip.Prefix
	// Cards names the NICs with a rail in the subnet.
	Cards []string
}

// Error describes the problem and its remedy.
func (e *SharedSubnetError) Error() string {
	return fmt.Sprintf("NICs %s are all in subnet %s: by default Linux answers ARP for each on all of them, so their traffic may arrive "+
		"on one; give each a subnet of its own, or run: %s", strings.Join(e.Cards, ", "), e.Subnet, paths.ARPFix)
}

// SharedSubnets returns, in order, the subnets in which the bindings use more than one NIC.
func SharedSubnets(host []LocalAddress, bindings []Binding) []*SharedSubnetError {
	nics := make(map[netip.Prefix][]string)
	for _, b := range bindings {
		ap, err := netip.ParseAddrPort(b.Address)
		if b.Kind != KindTCP || err != nil {
			continue
		}
		for _, a := range host {
			ip := a.Prefix.Addr().Unmap()
			subnet := a.Prefix.Masked()
			if ip != ap.Addr().Unmap().WithZone("") || ip.IsLinkLocalUnicast() || slices.Contains(nics[subnet], a.Card) {
				continue // all NICs share the link-local subnet, but such an address names its NIC
			}
			nics[subnet] = append(nics[subnet], a.Card)
		}
	}
	var list []*SharedSubnetError
	for subnet, names := range nics {
		if len(names) > 1 {
			slices.Sort(names)
			list = append(list, &SharedSubnetError{Subnet: subnet, Cards: names})
		}
	}
	slices.SortFunc(list, func(a, b *SharedSubnetError) int { return cmp.Compare(a.Subnet.String(), b.Subnet.String()) })
	return list
}
