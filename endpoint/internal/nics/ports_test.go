package nics

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"railyard/rail"
)

// gidTable lists a port's addresses, with the default first.
type gidTable []string

func (g gidTable) DefaultAddress(rail.Binding) netip.Addr {
	if len(g) == 0 {
		return netip.Addr{}
	}
	return netip.MustParseAddr(g[0])
}

func (g gidTable) HasAddress(_ rail.Binding, ip netip.Addr) bool {
	return slices.Contains(g, ip.String())
}

// Each step is the port's table, and then the wanted addresses, with spares in parentheses.
func TestAPortFollowsItsAddresses(t *testing.T) {
	for name, steps := range map[string][][2]string{
		"late":          {{"fe80::1", "fe80::1"}, {"fd00::1 fe80::1", "fd00::1 (fe80::1)"}, {"10.0.0.1 fd00::1", "10.0.0.1 (fd00::1)"}},
		"renumbered":    {{"10.0.0.1 fe80::1", "10.0.0.1"}, {"fe80::1", ""}, {"10.0.0.2 fe80::1", "10.0.0.2"}},
		"self-assigned": {{"fe80::1", "fe80::1"}, {"169.254.0.1", "169.254.0.1"}, {"fd00::1 169.254.0.1", "fd00::1 (169.254.0.1)"}},
		"new VLAN":      {{"10.0.0.1", "10.0.0.1"}, {"10.7.0.1 10.0.0.1", "10.0.0.1"}},
		"returning":     {{"10.0.0.1 10.7.0.1", "10.0.0.1"}, {"10.7.0.1", "10.7.0.1"}, {"10.7.0.1 10.0.0.1", "10.0.0.1 (10.7.0.1)"}},
	} {
		p := &port{binding: rail.Verbs("a", 1, rail.WiredAt(7400))}
		var own []*device
		for _, step := range steps {
			p.tables = gidTable(strings.Fields(step[0]))
			var got []string
			for _, w := range p.wants(&selection{}, own) {
				require.True(t, strings.HasSuffix(w.Address, ":7400"))
				if !slices.ContainsFunc(own, func(d *device) bool { return sameBinding(d.requested, w.Binding) }) {
					own = append(own, &device{requested: w.Binding, bound: w.Binding})
				}
				text := w.ip().String()
				if w.spare {
					text = "(" + text + ")"
				}
				got = append(got, text)
			}
			require.Equal(t, step[1], strings.Join(got, " "), name)
		}
	}
}

func TestAPortKeepsTheAddressOfANICThatIsDown(t *testing.T) {
	p := &port{binding: rail.Verbs("a", 1), tables: gidTable{"10.7.0.1"}}
	on := rail.LocalAddress{Card: "eth0", Prefix: netip.MustParsePrefix("10.0.0.1/24")}
	b := p.binding.At("", on.Prefix.Addr())
	s := selectAddresses([]rail.Binding{p.binding}, rail.Host{Addresses: []rail.LocalAddress{on}}, nil, nil)
	require.Equal(t, []*want{{Binding: b, port: p}}, p.wants(s, []*device{{requested: b, bound: b, lastSeenOn: on}}))
}

func TestAPortGivesUpAnAddressThatMovesToAnotherNIC(t *testing.T) {
	p := &port{binding: rail.Verbs("a", 1), tables: gidTable{"10.7.0.1"}}
	on := rail.LocalAddress{Card: "eth1", Prefix: netip.MustParsePrefix("10.0.0.1/24")}
	b := p.binding.At("", on.Prefix.Addr())
	s := selectAddresses([]rail.Binding{p.binding}, rail.Host{Addresses: []rail.LocalAddress{on}}, nil, nil)
	wants := p.wants(s, []*device{{requested: b, bound: b, lastSeenOn: on, portNIC: "eth0"}})
	require.Len(t, wants, 1)
	require.Equal(t, "10.7.0.1", wants[0].ip().String())
}
