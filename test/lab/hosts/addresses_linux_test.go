package hosts

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"railyard/rail"
	"railyard/test/internal/nodeproc"
)

// sharedAt returns the address of host n that is on several NICs, or on lo.
func sharedAt(n int) string { return fmt.Sprint("10.9.0.", n) }

// numbered fills in a host's number for each N.
func numbered(text string, n int) string { return strings.ReplaceAll(text, "N", fmt.Sprint(n)) }

// giveShared puts the shared address on eth0 and eth1, or on lo.
func giveShared(h *host, n int, onLo bool) {
	if onLo {
		h.up(sharedAt(n)+"/32", "lo")
		h.up("", "eth0", "eth1")
	} else {
		h.up(sharedAt(n)+"/24", "eth0", "eth1")
	}
}

// Every way of naming the mesh must use the cable to each neighbor, and losing one cable must not disturb the other neighbor.
func TestMeshUsesTheCableToEachNeighbor(t *testing.T) {
	for _, c := range []struct {
		onLo  bool
		rails string
	}{
		{false, "10.9.0.N:7400"}, {false, "eth0:7400 eth1:7400"}, {false, "10.9.0.0/24:7400"}, {false, ":7400"},
		{true, "10.9.0.N:7400"}, {true, "eth[01]:7400"}, {true, "lo:7400 eth0 eth1"}, {true, ":7400"},
	} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			t.Parallel()
			hosts := []*host{newHost(t), newHost(t), newHost(t)}
			recipes["mesh.sh"].wire(hosts)
			for i, h := range hosts {
				giveShared(h, i+1, c.onLo)
				h.up(numbered("192.168.2.N/24", i+1), "eth2")
				h.sh("ip route add %s dev eth0; ip route add %s dev eth1", sharedAt((i+1)%3+1), sharedAt((i+2)%3+1))
			}
			for i, h := range hosts {
				h.start(numbered(c.rails, i+1) + " eth2:7400,role=standby")
			}
			a := hosts[0]
			a.ask("192.168.2.2:7400", 0)
			a.ask("10.9.0.3:7400", 0)
			a.awaitRails(4)
			require.Equal(t, []string{"eth0"}, a.carriersTo("10.9.0.2:7400"))
			require.Equal(t, []string{"eth1"}, a.carriersTo("10.9.0.3:7400"))
			require.Empty(t, a.state().Trouble)

			hosts[1].sh("ip link set eth1 down")
			require.Contains(t, a.carriersTo("10.9.0.2:7400"), "eth2")
			require.Equal(t, []string{"eth1"}, a.carriersTo("10.9.0.3:7400"))
			require.False(t, slices.ContainsFunc(a.state().Trouble, func(e string) bool { return strings.Contains(e, "10.9.0.3") }))
		})
	}
}

// twoCables returns two hosts that have one address each, and a route to the other over both cables.
func twoCables(t *testing.T, onLo bool, route string) (a, b *host) {
	a, b = newHost(t), newHost(t)
	cable(a, "eth0", b, "eth0")
	cable(a, "eth1", b, "eth1")
	for i, h := range []*host{a, b} {
		giveShared(h, i+1, onLo)
		h.sh("%s", numbered(route, 2-i))
	}
	return a, b
}

const (
	equalCost = "ip route add 10.9.0.N nexthop dev eth0 nexthop dev eth1"
	byMetric  = "ip route add 10.9.0.N dev eth0 metric 1; ip route add 10.9.0.N dev eth1 metric 2"
)

func TestEachCableOfASharedAddressHasARail(t *testing.T) {
	for name, c := range map[string]struct {
		onLo         bool
		route, rails string
	}{
		"on both NICs":    {false, ":", "10.9.0.N:7400"},
		"on lo, ECMP":     {true, equalCost, ""},
		"on lo, by names": {true, byMetric, "eth0:7400 eth1:7400"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a, b := twoCables(t, c.onLo, c.route)
			a.start(numbered(c.rails, 1))
			b.start(numbered(c.rails, 2))
			to := b.node.Address
			a.ask(to, 0)
			a.awaitRails(2)
			a.await("both cables to carry data", func() bool { return len(a.carriersTo(to)) == 2 })
			require.Empty(t, a.state().Trouble)

			_, err := drainCommand.Call(t.Context(), b.node, "eth0")
			require.NoError(t, err)
			require.Equal(t, []string{"eth1"}, a.carriersTo(to))
			b.sh("ip link set eth0 down")
			require.Equal(t, []string{"eth1"}, a.carriersTo(to))
			require.Empty(t, a.state().Trouble)
		})
	}
}

func TestRolesApplyToNICsWithoutAnAddress(t *testing.T) {
	for _, rails := range []string{"eth1", "eth0,role=standby eth1", "10.9.0.1 eth0,role=contact-only eth1", "eth*,exclude=eth0"} {
		t.Run(rails, func(t *testing.T) {
			t.Parallel()
			a, b := twoCables(t, true, byMetric)
			a.start(rails)
			b.start("eth*:7400")
			a.ask("10.9.0.2:7400", 0)
			a.await("data on eth1", func() bool { return slices.Contains(a.carriersTo("10.9.0.2:7400"), "eth1") })
			require.Equal(t, []string{"eth1"}, a.carriersTo("10.9.0.2:7400"))
		})
	}
}

func TestNICWithARouteAndABorrowedAddressRaisesNoWarning(t *testing.T) {
	t.Parallel()
	a, b := newHost(t), newHost(t)
	cable(a, "eth0", b, "eth0")
	cable(a, "eth1", b, "eth1")
	cable(a, "eth2", b, "eth2")
	for i, h := range []*host{a, b} {
		h.up(numbered("10.9.N.1/24", i+1), "eth0")
		h.up("", "eth1", "eth2")
		h.sh("%s", numbered("ip route add 10.9.N.1 dev eth1", 2-i))
		h.start("eth0:7400 eth1:7400 eth2:7400")
	}
	require.Equal(t, []string{"eth1"}, a.carriersTo(b.node.Address))
	require.Len(t, a.state().Trouble, 1)
	require.Contains(t, a.state().Trouble[0], "eth2", "it has neither an address nor a route")
}

func TestNICThatLosesItsAddressLeavesTheRailOnLoAlone(t *testing.T) {
	t.Parallel()
	a, b := twoCables(t, true, "ip route add 10.9.0.N dev eth0")
	for i, h := range []*host{a, b} {
		h.up(numbered("192.168.2.N/24", i+1), "eth1")
		h.start(numbered("10.9.0.N:7400 eth1:7400", i+1))
	}
	a.ask(b.node.Address, 0)
	a.awaitRails(2)
	a.sh("ip link set eth1 down; ip address flush dev eth1")
	a.await("the loss of the address", func() bool { return strings.Contains(fmt.Sprint(a.state().Trouble), "DeviceWarning") })
	for range 3 {
		require.Equal(t, []string{"eth0"}, a.carriersTo(b.node.Address))
	}
}

func TestIPv6AddressHasTheRoleOfItsNIC(t *testing.T) {
	for _, management := range []string{"192.168.2.0/24:7400,role=standby", "192.168.2.N:7400,role=contact-only"} {
		t.Run(management, func(t *testing.T) {
			t.Parallel()
			a, b := newHost(t), newHost(t)
			cable(a, "eth0", b, "eth0")
			cable(a, "eth1", b, "eth1")
			for i, h := range []*host{a, b} {
				h.up(numbered("10.0.0.N/24", i+1), "eth0")
				h.up(numbered("192.168.2.N/24", i+1), "eth1")
				h.up(numbered("fd00::N/64", i+1), "eth1")
				h.start(":7400 " + numbered(management, i+1))
			}
			for range 3 {
				require.Equal(t, []string{"eth0"}, a.carriersTo("10.0.0.2:7400"))
			}
		})
	}
}

// overTunnel gives two hosts a VXLAN between their addresses on lo. Its route is on eth0, and eth1 is idle.
func overTunnel(t *testing.T) (a, b *host) {
	a, b = twoCables(t, true, "ip route add 10.9.0.N dev eth0")
	for i, h := range []*host{a, b} {
		h.sh("ip link add vx0 up type vxlan id 7 dstport 4789 local %s remote %s", sharedAt(i+1), sharedAt(2-i))
	}
	return a, b
}

func TestWildcardUsesABridgeOverATunnelIfItHasNothingElse(t *testing.T) {
	t.Parallel()
	a, b := overTunnel(t)
	for i, h := range []*host{a, b} {
		h.sh("ip link add br0 up type bridge; ip link set vx0 master br0")
		h.up(numbered("10.7.0.N/24", i+1), "br0")
		h.start(":7400,exclude=10.9.0.0/24")
	}
	require.Equal(t, "10.7.0.2:7400", a.ask("10.7.0.2:7400", 0))
}

func TestTunnelFollowsItsHostRoute(t *testing.T) {
	t.Parallel()
	a, b := overTunnel(t)
	for i, h := range []*host{a, b} {
		h.up(numbered("10.7.0.N/24", i+1), "vx0")
		h.start("vx0:7400")
	}
	a.ask(b.node.Address, 0)
	drain := func() error {
		_, err := drainCommand.Call(t.Context(), a.node, "eth0")
		return err
	}
	require.ErrorContains(t, drain(), rail.ErrLastPath.Error())
	a.sh("ip route replace 10.9.0.2 dev eth1")
	a.await("eth0 to be unused", func() bool { return strings.Contains(fmt.Sprint(drain()), rail.ErrUnknownNIC.Error()) })
}

func TestStandbyAmongEqualCostNextHopsIsReported(t *testing.T) {
	t.Parallel()
	hosts := []*host{newHost(t), newHost(t)}
	recipes["routed-host.sh"].wire(hosts)
	for i, h := range hosts {
		h.up(numbered("10.255.0.N/32", i+1), "lo")
		h.up("", "eth0", "eth1")
		h.sh("ip route add 10.255.0.0/24 nexthop via inet6 fe80::1 dev eth0 nexthop via inet6 fe80::1 dev eth1")
	}
	a, b := hosts[0], hosts[1]
	a.start("eth0:7400 eth1:7400,role=standby")
	b.start("eth0:7400 eth1:7400")
	a.ask(b.node.Address, 0)
	a.await("a warning", func() bool { return strings.Contains(fmt.Sprint(a.state().Trouble), "the kernel spreads the data") })
	require.Empty(t, b.state().Trouble)
}

func TestWildcardAnswersAtEveryAddress(t *testing.T) {
	t.Parallel()
	a, b := newHost(t), newHost(t)
	cable(a, "eth0", b, "eth0")
	a.up("10.0.0.1/24", "eth0")
	b.up("10.0.0.100/32", "eth0")
	b.up("10.0.0.2/24", "eth0")
	b.sh("ip link add docker0 up type bridge; ip address add 172.17.0.1/16 dev docker0; ip route add local 10.7.0.0/16 dev lo")
	b.sh("ip link add svc up type bridge; ip address add 10.96.0.1/32 dev svc")
	b.start(":7400,exclude=svc")
	require.Equal(t, "10.0.0.2:7400", b.node.Address)
	b.up("10.0.0.101/24", "eth0")
	for _, ip := range []string{"10.0.0.2", "10.0.0.100", "10.0.0.101", "172.17.0.1", "10.7.1.1", "127.0.0.2", "[::1]"} {
		require.True(t, b.greeted(ip+":7400"), ip)
	}
	require.False(t, b.greeted("10.96.0.1:7400"), "it is excluded")
	for _, rails := range []string{":7400", "10.0.0.2:7400", "10.0.0.101:7400"} {
		_, err := nodeproc.Start(t.Context(), []string{rails}, nodeproc.Options{Within: b.Do, Stderr: t.Output()})
		require.Error(t, err, "a second node must not share the port: %s", rails)
	}

	a.start("0.0.0.0:7400")
	require.False(t, a.greeted("[::1]:7400"))
	require.Equal(t, b.node.Address, a.ask("10.0.0.100:7400", 0))
	a.await("a rail between the main addresses", func() bool {
		rails := a.state().Rails
		return len(rails) == 1 && rails[0].Remote == b.node.Address
	})
	require.Empty(t, slices.Concat(a.state().Trouble, b.state().Trouble))
}

// The former owner's own requests follow the address too.
func TestRequestsFollowAFloatingAddress(t *testing.T) {
	const floating = "10.0.0.100:7400"
	for _, rails := range []string{":7400", "eth0:7400 " + floating} {
		t.Run(rails, func(t *testing.T) {
			t.Parallel()
			hosts := []*host{newHost(t), newHost(t), newHost(t)}
			plug("eth0", hosts...)
			client, owner, other := hosts[0], hosts[1], hosts[2]
			owner.up("10.0.0.100/32", "eth0")
			for i, h := range hosts {
				h.up(numbered("10.0.0.N/24", i+1), "eth0")
				h.start(rails)
			}
			client.ask(other.node.Address, 0) // so the address is first used with a session in one case, and without in the other
			for range 3 {
				for _, h := range hosts {
					h.await("an answer from the owner", func() bool { return h.ask(floating, 0) == owner.node.Address })
				}
				require.Equal(t, other.node.Address, client.ask(other.node.Address, 0))
				owner.sh("ip address del 10.0.0.100/32 dev eth0")
				other.up("10.0.0.100/32", "eth0")
				for _, h := range hosts {
					h.sh("ip neigh flush to 10.0.0.100") // in place of a gratuitous ARP
				}
				owner, other = other, owner
			}
		})
	}
}

func TestAConnectionDecidesWhetherAnAddressOnLoIsTheNodeItself(t *testing.T) {
	t.Parallel()
	a, b := newHost(t), newHost(t)
	cable(a, "eth0", b, "eth0")
	for i, h := range []*host{a, b} {
		h.up(numbered("10.0.0.N/24", i+1), "eth0")
		h.up("10.96.0.10/32", "lo")
		h.start(":7400")
	}
	const service = "10.96.0.10:7400"
	name, err := askCommand.Call(t.Context(), a.node, request{To: service, Native: true})
	require.NoError(t, err)
	require.Equal(t, a.node.Address, name)

	require.NoError(t, a.ForwardOwn(netip.MustParseAddrPort(service), netip.MustParseAddrPort(b.node.Address)))
	a.await("an answer from the backend", func() bool { return a.ask(service, 0) == b.node.Address })
}

func TestANamedNICAlsoAnswersAtItsFirstAddress(t *testing.T) {
	t.Parallel()
	a, b := newHost(t), newHost(t)
	cable(a, "eth0", b, "eth0")
	a.up("10.0.0.1/24", "eth0")
	for _, address := range []string{"10.0.0.100/32", "10.0.0.2/24", "10.0.0.101/32"} {
		b.up(address, "eth0")
	}
	a.start("eth0:7400")
	b.start("eth0:7400")
	require.Equal(t, "10.0.0.2:7400", a.ask("10.0.0.100:7400", 0))
	require.False(t, b.greeted("10.0.0.101:7400"))
	require.Empty(t, slices.Concat(a.state().Trouble, b.state().Trouble))
}
