package nic

import "net/netip"

// Rank orders the addresses of a port. One that more peers can reach is higher.
type Rank int

// The ranks. Every RoCE port has a link-local IPv6 address, but one in 169.254.0.0/16 has been assigned to it.
const (
	NoAddress Rank = iota
	LinkLocalIPv6
	LinkLocalIPv4
	RoutableIPv6
	RoutableIPv4
)

// RankOf returns the rank of an address.
func RankOf(ip netip.Addr) Rank {
	switch ip = ip.Unmap(); {
	case !ip.IsValid():
		return NoAddress
	case ip.IsLinkLocalUnicast() && ip.Is6():
		return LinkLocalIPv6
	case ip.IsLinkLocalUnicast():
		return LinkLocalIPv4
	case ip.Is6():
		return RoutableIPv6
	}
	return RoutableIPv4
}
