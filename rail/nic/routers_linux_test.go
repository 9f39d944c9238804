package nic

import (
	"net"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

func TestAnIPv6RouterMattersWhenItFailsAndReturns(t *testing.T) {
	known := make(neighbors)
	changed := func(ip string, state int, deleted bool) bool {
		return known.routerChanged(&netlink.Neigh{Family: unix.AF_INET6, IP: net.ParseIP(ip), State: state}, deleted)
	}
	require.False(t, changed("fe80::1", netlink.NUD_REACHABLE, false))
	require.True(t, changed("fe80::1", netlink.NUD_FAILED, false))
	require.False(t, changed("fe80::1", netlink.NUD_FAILED, false))
	require.True(t, changed("fe80::1", netlink.NUD_STALE, false))
	require.True(t, changed("fe80::1", netlink.NUD_FAILED, false))
	require.True(t, changed("fe80::1", netlink.NUD_FAILED, true))
	require.False(t, changed("fd00::2", netlink.NUD_FAILED, false), "an ordinary host")
}

func TestAnARPEntryMattersWhenItMovesOrReturns(t *testing.T) {
	known := make(neighbors)
	moved := func(mac ...byte) bool {
		return known.moved(&netlink.Neigh{Family: unix.AF_INET, IP: net.IPv4(10, 0, 0, 2), HardwareAddr: mac})
	}
	require.False(t, moved())
	require.False(t, moved(1), "a new neighbor")
	require.False(t, moved(1))
	require.True(t, moved(2))
	require.False(t, moved())
	require.True(t, moved(2))
}
