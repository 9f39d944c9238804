package rail

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestGroupsSelectNICsBySubnetAndPattern(t *testing.T) {
	p := netip.MustParsePrefix
	host := Host{Cards: []Device{
		{Name: "br0", Kind: "bridge", Usable: true, Addresses: []netip.Prefix{p("10.1.0.1/24")}},
		{Name: "e0", Usable: true, Addresses: []netip.Prefix{p("192.168.0.1/24"), p("10.0.0.1/24"), p("fd00::1/64")}},
		{Name: "e1", Usable: true, Addresses: []netip.Prefix{p("10.0.1.1/24")}},
		{Name: "wg0", Addresses: []netip.Prefix{p("10.0.9.1/24")}},
	}}
	for rails, want := range map[string]string{
		"10.0.0.0/16:7":                         "10.0.0.1:7 10.0.1.1:7 10.0.9.1:7",
		"10.0.0.0/16,exclude=wg*":               "10.0.0.1:0 10.0.1.1:0",
		"[fd00::/48]:7":                         "[fd00::1]:7",
		"fd00::/48":                             "[fd00::1]:0",
		"e*:7":                                  "192.168.0.1:7 10.0.1.1:7",
		"e[!0]:7":                               "10.0.1.1:7",
		"e[01]:7 e1:8":                          "192.168.0.1:7 10.0.1.1:8",
		"*0,exclude=192.168.0.0/16+wg0":         "10.0.0.1:0 10.1.0.1:0",
		"0.0.0.0:7":                             "192.168.0.1:7 10.0.1.1:7 10.1.0.1:7 127.0.0.1:7",
		":7,exclude=e?+lo":                      "10.1.0.1:7",
		"0.0.0.0:7,exclude=lo 10.0.1.0/24:8":    "192.168.0.1:7 10.1.0.1:7 10.0.1.1:8",
		"10.0.1.0/24:8 10.0.0.0/8:7,exclude=w*": "10.0.1.1:8 10.0.0.1:7 10.1.0.1:7",
	} {
		var named []Binding
		for text := range strings.FieldsSeq(rails) {
			b, err := ParseBinding(text)
			require.NoError(t, err, text)
			named = append(named, b)
		}
		require.NoError(t, ValidateBindings(named), rails)
		require.Equal(t, want, strings.Join(addressesOfBindings(Choose(named, host)), " "), rails)
	}
}

func TestMalformedGroupsAreRefused(t *testing.T) {
	for text, advice := range map[string]string{
		"10.0.0.1/24:7": "10.0.0.0/24 for its subnet", "10.0.0.0/33": "subnet", "10.0.0.0/8:x": "subnet", "e[:7": "pattern",
		"e*:x": "port", "e0,exclude=e1": "only to the wildcard", ":7,exclude=": "joined by", ":7,exclude=a++b": "joined by",
		":7,exclude=10.0.0.1": "joined by", ":7,exclude=10.0.0.0/40": "joined by", ":7,exclude=a,exclude=b": "twice",
	} {
		_, err := ParseBinding(text)
		require.ErrorIs(t, err, ErrBinding, text)
		require.ErrorContains(t, err, advice, text)
	}
	require.ErrorContains(t, Card("e*", 7, Advertised("gate:1")).Validate(), "several NICs")
	require.Equal(t, "a*+10.0.0.0/8", TCP(":7", Excluding("a*", "10.0.0.0/8")).Exclude)
}
