package nic

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"syscall"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// Watch calls changed whenever a route or a routing rule changes, or a neighbor's MAC address does. only is valid if the change concerns
// just that destination. Watch returns nil when ctx ends.
func Watch(ctx context.Context, changed func(only netip.Addr)) error {
	s, err := nl.Subscribe(unix.NETLINK_ROUTE, unix.RTNLGRP_IPV4_ROUTE, unix.RTNLGRP_IPV6_ROUTE, unix.RTNLGRP_IPV4_RULE,
		unix.RTNLGRP_IPV6_RULE, unix.RTNLGRP_NEIGH)
	if err != nil {
		return fmt.Errorf("subscribing to route changes: %w", err)
	}
	defer s.Close()
	defer context.AfterFunc(ctx, s.Close)()
	known := make(neighbors)
	cached, _ := netlink.NeighList(0, unix.AF_INET) // what is missing is learned from its next update
	for i := range cached {
		known.moved(&cached[i])
	}
	for {
		messages, _, err := s.Receive()
		switch {
		case ctx.Err() != nil:
			return nil
		case errors.Is(err, unix.ENOBUFS): // updates were dropped
			changed(netip.Addr{})
		case err != nil:
			return fmt.Errorf("reading route changes: %w", err)
		}
		for _, m := range messages {
			if only, matters := known.effect(m); matters {
				changed(only)
			}
		}
	}
}

// neighbors holds the last MAC address of each ARP entry, and the IPv6 routers that have failed, up to maxNeighbors.
type neighbors map[neighborKey]string

type neighborKey struct {
	link int
	ip   string
}

const maxNeighbors = 1 << 16

// effect reports whether a message may change a lookup, and the destination if it concerns only one.
func (known neighbors) effect(m syscall.NetlinkMessage) (only netip.Addr, matters bool) {
	switch m.Header.Type {
	case unix.RTM_NEWNEIGH, unix.RTM_DELNEIGH:
		n, err := netlink.NeighDeserialize(m.Data)
		if err != nil {
			return only, false
		}
		deleted := m.Header.Type == unix.RTM_DELNEIGH
		if n.Family == unix.AF_INET6 {
			return only, known.routerChanged(n, deleted)
		}
		if deleted {
			n.HardwareAddr = nil
		}
		only, _ = netip.AddrFromSlice(n.IP)
		return only.Unmap(), known.moved(n)
	case unix.RTM_GETNEIGH:
		return only, false
	case unix.RTM_NEWROUTE, unix.RTM_DELROUTE:
		to := destinationOf(m)
		if to.IsSingleIP() {
			only = to.Addr()
		}
		// Every new interface gets a link-local and a multicast route.
		return only, !to.Addr().IsLinkLocalUnicast() && (!to.Addr().IsMulticast() || to.Addr().Is4())
	}
	return only, true
}

// destinationOf returns the prefix of a route message. It is invalid for a default route.
func destinationOf(m syscall.NetlinkMessage) netip.Prefix {
	if len(m.Data) < unix.SizeofRtMsg {
		return netip.Prefix{}
	}
	attributes, _ := nl.ParseRouteAttr(m.Data[unix.SizeofRtMsg:]) // a malformed message counts as a change of everything
	for _, a := range attributes {
		if ip, ok := netip.AddrFromSlice(a.Value); ok && a.Attr.Type == unix.RTA_DST {
			return netip.PrefixFrom(ip, int(nl.DeserializeRtMsg(m.Data).Dst_len))
		}
	}
	return netip.Prefix{}
}

// routerChanged reports whether a possible IPv6 router has failed, or no longer has. IPv6 passes over the routes of a failed router, and
// returns to them, without announcing a route change.
func (known neighbors) routerChanged(n *netlink.Neigh, deleted bool) bool {
	key := neighborKey{n.LinkIndex, string(n.IP)}
	_, before := known[key]
	failed := !deleted && n.State&netlink.NUD_FAILED != 0 && (before || n.IP.IsLinkLocalUnicast() || n.Flags&netlink.NTF_ROUTER != 0)
	if delete(known, key); failed && len(known) < maxNeighbors {
		known[key] = ""
	}
	return failed != before
}

// moved reports whether an ARP entry has another MAC address, or has one again. A lookup while it had none, as after a lost carrier, could
// not tell on which of the peer's NICs its packets arrive.
func (known neighbors) moved(n *netlink.Neigh) bool {
	key, mac := neighborKey{n.LinkIndex, string(n.IP)}, string(n.HardwareAddr)
	old, before := known[key]
	if n.Family != unix.AF_INET || !before && mac == "" {
		return false
	}
	if len(known) >= maxNeighbors {
		clear(known)
	}
	known[key] = mac
	return before && mac != "" && mac != old
}
