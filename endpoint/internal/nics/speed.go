package nics

import (
	"net/netip"
	"slices"

	"railyard/rail/nic"
	"railyard/rail/paths"
)

// wiredKinds are the link types whose speed is that of a cable. A veth or a tap states a constant, and a bond the sum of its ports.
var wiredKinds = []string{"device", "vlan", "macvlan", "ipvlan", "ipoib"}

// Speed returns the bytes per second of the NIC that has a local address, or 0 if that is unknown.
func (s *Snapshot) Speed(address string) uint64 { return s.speeds[paths.IP(address)] }

// readSpeeds builds Snapshot.speeds.
func readSpeeds(sysfs string, chosen *selection, addresses []paths.Address) map[netip.Addr]uint64 {
	speeds := make(map[netip.Addr]uint64)
	for _, a := range addresses {
		ip, card := paths.IP(a.Bound), chosen.cards[a.NIC]
		if ip.IsValid() && card != nil && !a.Shared && slices.Contains(wiredKinds, card.Kind) {
			speeds[ip] = nic.Speed(sysfs, a.NIC) / 8
		}
	}
	return speeds
}
