package nics

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"railyard/rail"
)

func TestNodeNameIsServedWhileTheHostHasIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture("eth0 10.0.0.1/24")
		tracker := f.start(t, rail.Card("eth0", 0))
		name := tracker.DefaultAddress()
		servedAfter := func(nics ...string) bool {
			f.setNICs(nics...)
			tracker.Rescan()
			advance(2 * removeAfter)
			return tracker.Snapshot().Index(name) >= 0
		}
		require.True(t, servedAfter("eth0 10.0.0.9/24", "eth0 10.0.0.1/24"), "another address comes first")
		require.True(t, servedAfter("eth0 10.0.0.9/24", "eth1 10.0.0.1/24"), "it is on another NIC")
		require.False(t, servedAfter("eth0 10.0.0.9/24"))
		require.True(t, servedAfter("eth0 10.0.0.9/24", "eth0 10.0.0.1/24"), "it returns with the same port")
	})
}

func TestRailsOnOneAddressKeepTheirSettingsAfterAScan(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tracker := newFixture("eth0 10.0.0.1/24").start(t, rail.TCP("10.0.0.1:0"), rail.TCP("10.0.0.1:0", rail.WithRole(rail.Standby)))
		tracker.Rescan()
		advance(2 * scanDelay)
		require.EqualValues(t, rail.Active, tracker.Addresses()[0].Role)
		require.EqualValues(t, rail.Standby, tracker.Addresses()[1].Role)
	})
}

// Service addresses and container bridges must cost no listener, and must not be advertised to peers.
func TestWildcardWantsFewAddressesOfAKubernetesNode(t *testing.T) {
	var host rail.Host
	add := func(d rail.Device, addresses ...string) {
		for _, a := range addresses {
			d.Addresses = append(d.Addresses, netip.MustParsePrefix(a))
			host.Addresses = append(host.Addresses, rail.LocalAddress{Card: d.Name, Prefix: netip.MustParsePrefix(a)})
		}
		d.Up = true
		host.Cards = append(host.Cards, d)
	}
	var services []string
	for i := range 2000 {
		services = append(services, fmt.Sprintf("10.96.%d.%d/32", i/250, i%250+1))
	}
	add(rail.Device{Name: "eth0", Usable: true}, "10.0.0.2/24", "10.0.0.3/24", "10.5.0.2/24", "10.0.0.100/32")
	add(rail.Device{Name: "cni0", Kind: "bridge"}, "10.244.1.1/24")
	add(rail.Device{Name: "kube-ipvs0", Kind: "dummy", Portless: true}, services...)
	add(rail.Device{Name: "wg0", Kind: "wireguard"}, "10.8.0.2/24")
	var main, spare []string
	for _, w := range selectAddresses([]rail.Binding{rail.TCP(":7")}, host, nil, nil).wants {
		if w.spare {
			spare = append(spare, w.Address)
		} else {
			main = append(main, w.Address)
		}
	}
	require.Equal(t, []string{"10.0.0.2:7", "127.0.0.1:7"}, main)
	require.Equal(t, []string{"10.5.0.2:7", "10.8.0.2:7"}, slices.Sorted(slices.Values(spare)))
}
