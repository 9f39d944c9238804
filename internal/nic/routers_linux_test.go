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
