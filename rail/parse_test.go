package rail

import (
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestParseBinding(t *testing.T) {
	for text, want := range map[string]Binding{
		"10.0.0.1": TCP("10.0.0.1:0"), "fd00::1": TCP("[fd00::1]:0"), "localhost:7": TCP("127.0.0.1:7"), " :7400 ": TCP(":7400"),
		"eth1": Card("eth1", 0), "bond0.12:7400": Card("bond0.12", 7400), "mlx5_0/1:7": Verbs("mlx5_0", 1, WiredAt(7)),
		"eth1, plane=a,dscp=26": Card("eth1", 0, InPlane("a"), WithFabric(Fabric{DSCP: 26})),
	} {
		got, err := ParseBinding(text)
		require.NoError(t, err, text)
		require.Equal(t, want, got, text)
	}
	for _, text := range []string{"", "7400", "10.0.0.256", "10.0.0.1/24", "eth1:x", ":99999", "eth0,eth1", "eth1,plane=", "eth1,plane=a,plane=b"} {
		_, err := ParseBinding(text)
		require.ErrorIs(t, err, ErrBinding, text)
	}
}

func TestWildcardMeansEveryUsableNIC(t *testing.T) {
	p := netip.MustParsePrefix
	host := Host{Cards: []Device{
		{Name: "e0", Usable: true, Addresses: []netip.Prefix{p("10.0.0.1/24"), p("fd00::1/64")}},
		{Name: "e1", Usable: true, Addresses: []netip.Prefix{p("10.0.1.1/24")}},
		{Name: "docker0", Addresses: []netip.Prefix{p("172.17.0.1/16")}},
	}}
	chosen := func(named ...Binding) (list []string) {
		for _, b := range Choose(named, host) {
			list = append(list, b.Address)
		}
		return list
	}
	require.Equal(t, []string{"10.0.0.1:7", "10.0.1.1:7", "[fd00::1]:7", "127.0.0.1:7"}, chosen(TCP(":7")))
	require.Equal(t, []string{"10.0.1.1:8", "10.0.0.1:7", "127.0.0.1:7"}, chosen(Card("e1", 8), TCP("0.0.0.0:7")))
}
