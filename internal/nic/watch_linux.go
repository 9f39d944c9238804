package nic

import (
	"context"
	"errors"
	"fmt"
	"syscall"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// Watch calls changed whenever a route or a routing rule changes, or a neighbor's MAC address does. It returns nil when ctx ends.
func Watch(ctx context.Context, changed func()) error {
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
			changed()
		case err != nil:
			return fmt.Errorf("reading route changes: %w", err)
		}
		for _, m := range messages {
			if known.matters(m) {
				changed()
			}
		}
	}
}

// neighbors holds the last MAC address of each ARP entry, up to maxNeighbors.
type neighbors map[neighborKey]string

type neighborKey struct {
	link int
	ip   string
}

const maxNeighbors = 1 << 16

func (known neighbors) matters(m syscall.NetlinkMessage) bool {
	switch m.Header.Type {
	case unix.RTM_NEWNEIGH:
		n, err := netlink.NeighDeserialize(m.Data)
		return err == nil && known.moved(n)
	case unix.RTM_DELNEIGH, unix.RTM_GETNEIGH:
		return false
	}
	return true
}

func (known neighbors) moved(n *netlink.Neigh) bool {
	if n.Family != unix.AF_INET || len(n.HardwareAddr) == 0 {
		return false
	}
	if len(known) >= maxNeighbors {
		clear(known)
	}
	key := neighborKey{n.LinkIndex, string(n.IP)}
	old := known[key]
	known[key] = string(n.HardwareAddr)
	return old != "" && old != known[key]
}
