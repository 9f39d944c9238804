package nic

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

const (
	// listAttempts is how often List asks while changes keep interrupting the kernel's answer.
	listAttempts = 10
	// relistDelay lets a burst of changes pass before Follow starts over.
	relistDelay = 100 * time.Millisecond
)

// List asks the kernel for the host's interfaces, in two requests however many there are.
func List() (list []Interface, err error) {
	for range listAttempts {
		if list, err = dump(); !errors.Is(err, netlink.ErrDumpInterrupted) {
			return list, err
		}
	}
	return list, nil // a list that may lack an entry is better than none
}

// dump lists the interfaces. After netlink.ErrDumpInterrupted the result may be incomplete.
func dump() ([]Interface, error) {
	links, linkErr := netlink.LinkList()
	request := nl.NewNetlinkRequest(unix.RTM_GETADDR, unix.NLM_F_DUMP)
	request.AddData(nl.NewIfAddrmsg(unix.AF_UNSPEC))
	addresses, addressErr := request.Execute(unix.NETLINK_ROUTE, unix.RTM_NEWADDR)
	for _, err := range []error{linkErr, addressErr} {
		if err != nil && !errors.Is(err, netlink.ErrDumpInterrupted) {
			return nil, fmt.Errorf("listing interfaces by netlink: %w", err)
		}
	}
	byIndex := make(map[int][]Address)
	for _, m := range addresses {
		if index, a, ok := parseAddress(m); ok {
			byIndex[index] = append(byIndex[index], a)
		}
	}
	list := make([]Interface, len(links))
	for n, link := range links {
		list[n] = interfaceOf(link, byIndex[link.Attrs().Index])
	}
	return list, errors.Join(linkErr, addressErr)
}

func interfaceOf(link netlink.Link, addresses []Address) Interface {
	a := link.Attrs()
	i := Interface{Index: a.Index, Name: a.Name, Kind: link.Type(), Master: a.MasterIndex, Flags: a.Flags, Addresses: addresses}
	if a.RawFlags&unix.IFF_RUNNING != 0 {
		i.Flags |= net.FlagRunning
	}
	return i
}

// parseAddress decodes an address message, and returns the index of its interface.
func parseAddress(m []byte) (index int, a Address, ok bool) {
	if len(m) < unix.SizeofIfAddrmsg {
		return 0, a, false
	}
	header := nl.DeserializeIfAddrmsg(m)
	attributes, err := nl.ParseRouteAttr(m[unix.SizeofIfAddrmsg:])
	var ip netip.Addr
	flags := uint32(header.Flags)
	for _, attr := range attributes {
		switch kind := attr.Attr.Type; {
		case kind == unix.IFA_LOCAL, kind == unix.IFA_ADDRESS && !ip.IsValid(): // beside IFA_LOCAL, IFA_ADDRESS is the far end
			ip, _ = netip.AddrFromSlice(attr.Value)
		case kind == unix.IFA_LABEL:
			a.Transient = strings.Contains(string(attr.Value), ":")
		case kind == unix.IFA_FLAGS && len(attr.Value) == 4:
			flags = binary.NativeEndian.Uint32(attr.Value)
		}
	}
	a.Prefix = netip.PrefixFrom(ip, int(header.Prefixlen))
	a.Transient = a.Transient || flags&unix.IFA_F_DEPRECATED != 0 || ip.Is6() && flags&unix.IFA_F_TEMPORARY != 0
	return int(header.Index), a, err == nil && a.Prefix.IsValid()
}

// Follow reports every interface, and then each change. It returns nil when ctx ends.
func (v *Inventory) Follow(ctx context.Context, changed Changed) error {
	for {
		err := v.subscribe(ctx, changed)
		v.outdate()
		if ctx.Err() == nil && !errors.Is(err, unix.ENOBUFS) && !errors.Is(err, netlink.ErrDumpInterrupted) {
			return err
		}
		select { // changes were missed
		case <-time.After(relistDelay):
		case <-ctx.Done():
			return nil
		}
	}
}

// subscribe lists the interfaces after it has subscribed, so that no change is missed. It does not ask for the list on the subscribed
// socket as the netlink library would, because that needs CAP_NET_ADMIN.
func (v *Inventory) subscribe(ctx context.Context, changed Changed) error {
	s, err := nl.Subscribe(unix.NETLINK_ROUTE, unix.RTNLGRP_LINK, unix.RTNLGRP_IPV4_IFADDR, unix.RTNLGRP_IPV6_IFADDR)
	if err != nil {
		return fmt.Errorf("subscribing to netlink: %w", err)
	}
	defer s.Close()
	defer context.AfterFunc(ctx, s.Close)()
	list, err := dump()
	if err != nil {
		return err
	}
	v.replace(list, changed)
	for {
		messages, from, err := s.Receive()
		if err != nil {
			return fmt.Errorf("reading from netlink: %w", err)
		}
		for _, m := range messages {
			if from.Pid == nl.PidKernel {
				v.apply(m, changed)
			}
		}
	}
}

func (v *Inventory) apply(m syscall.NetlinkMessage, changed Changed) {
	switch kind := m.Header.Type; kind {
	case unix.RTM_NEWLINK, unix.RTM_DELLINK:
		// Bridges send these messages too, under their own family. There RTM_DELLINK only means that a port has left.
		if len(m.Data) < unix.SizeofIfInfomsg || nl.DeserializeIfInfomsg(m.Data).Family != unix.AF_UNSPEC {
			return
		}
		header := unix.NlMsghdr(m.Header)
		if link, err := netlink.LinkDeserialize(&header, m.Data); err == nil {
			v.update(interfaceOf(link, v.byIndex[link.Attrs().Index].Addresses), kind == unix.RTM_DELLINK, changed)
		}
	case unix.RTM_NEWADDR, unix.RTM_DELADDR:
		index, a, ok := parseAddress(m.Data)
		i, known := v.byIndex[index]
		if !ok || !known {
			return
		}
		i.Addresses = slices.Clone(i.Addresses)
		switch at := slices.IndexFunc(i.Addresses, func(b Address) bool { return b.Prefix == a.Prefix }); {
		case at < 0 && kind == unix.RTM_NEWADDR:
			i.Addresses = append(i.Addresses, a)
		case kind == unix.RTM_NEWADDR:
			i.Addresses[at] = a
		case at >= 0:
			i.Addresses = slices.Delete(i.Addresses, at, at+1)
		}
		v.update(i, false, changed)
	}
}

// update records the state of one interface, and reports it if it has changed. A renamed one is first reported as gone.
func (v *Inventory) update(i Interface, gone bool, changed Changed) {
	old, known := v.byIndex[i.Index]
	v.mu.Lock()
	if v.byIndex[i.Index] = i; gone {
		delete(v.byIndex, i.Index)
	}
	v.mu.Unlock()
	if known && (gone || old.Name != i.Name) {
		changed(old, true)
	}
	if !gone && !old.equal(i) {
		changed(i, false)
	}
}
