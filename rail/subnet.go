package rail

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"railyard/rail/nic"
	"railyard/rail/paths"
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
	list, _ := nic.List() // it is empty after an error
	return localAddresses(list)
}

func localAddresses(interfaces []nic.Interface) (list []LocalAddress) {
	for _, i := range interfaces {
		for _, a := range i.Addresses {
			list = append(list, LocalAddress{Card: i.Name, Prefix: a.Prefix})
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

// SharedSubnets returns, in order, the subnets in which the bindings use more than one NIC. One address on several NICs, as in a mesh, does
// not count: no ARP setting would tell them apart.
func SharedSubnets(host []LocalAddress, bindings []Binding) []*SharedSubnetError {
	nics, ips := make(map[netip.Prefix][]string), make(map[netip.Prefix][]netip.Addr)
	for _, b := range bindings {
		ap, err := netip.ParseAddrPort(b.Address)
		if b.Kind != KindTCP && b.Kind != KindVerbs || err != nil {
			continue
		}
		for _, a := range host {
			ip := a.Prefix.Addr().Unmap()
			subnet := a.Prefix.Masked()
			if ip != ap.Addr().Unmap().WithZone("") || ip.IsLinkLocalUnicast() || slices.Contains(nics[subnet], a.Card) {
				continue // all NICs share the link-local subnet, but such an address names its NIC
			}
			nics[subnet], ips[subnet] = append(nics[subnet], a.Card), append(ips[subnet], ip)
		}
	}
	var list []*SharedSubnetError
	for subnet, names := range nics {
		if len(slices.Compact(ips[subnet])) > 1 {
			slices.Sort(names)
			list = append(list, &SharedSubnetError{Subnet: subnet, Cards: names})
		}
	}
	slices.SortFunc(list, func(a, b *SharedSubnetError) int { return cmp.Compare(a.Subnet.String(), b.Subnet.String()) })
	return list
}
