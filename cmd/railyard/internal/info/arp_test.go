package info

import (
	"net/netip"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"

	"railyard/rail"
)

func TestARPAdviceStaysUntilEveryNICHasTheSetting(t *testing.T) {
	devices := []rail.Device{
		{Name: "eth0", Usable: true, Addresses: []netip.Prefix{netip.MustParsePrefix("10.0.0.1/24")}},
		{Name: "eth1", Usable: true, Addresses: []netip.Prefix{netip.MustParsePrefix("10.0.0.2/24")}},
	}
	for setting, notes := range map[string]int{"eth0/arp_ignore": 1, "all/arp_ignore": 0} {
		r := New(devices, RDMA{})
		r.dropHeededARPAdvice(devices, fstest.MapFS{setting: {Data: []byte("1\n")}, "eth1/arp_ignore": {Data: []byte("0\n")}})
		require.Len(t, r.Notes, notes, setting)
	}
}
