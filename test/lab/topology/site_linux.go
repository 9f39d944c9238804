package main

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"strconv"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"railyard/test/lab"
)

// site is the network of a spec.
type site struct {
	spec
	hosts [2]*lab.Namespace
	// middle holds the switches or the routers.
	middle []*lab.Namespace
	nic    [2][]*nic
}

// nic is a host's NIC and the port that it is plugged into.
type nic struct {
	host, plane int
	link, port  netlink.Link
	far         *lab.Namespace
	// The address is 10.net.subnet.number, or the like in IPv6.
	net, subnet, number int
	metric              int
	fault               fault
}

func (n *nic) String() string { return fmt.Sprintf("%c.%s", 'a'+n.host, n.link.Attrs().Name) }

// prefix returns an address in the NIC's subnet. groups is 3 for the subnet's length, 2 for the plane's, 4 for a host's.
func (s *site) prefix(n *nic, number, groups int) netip.Prefix {
	if s.ipv6 {
		bits := []int{0, 16, 32, 64, 128}[groups]
		return netip.MustParsePrefix(fmt.Sprintf("fd00:%d:%d::%d/%d", n.net, n.subnet, number, bits))
	}
	return netip.MustParsePrefix(fmt.Sprintf("10.%d.%d.%d/%d", n.net, n.subnet, number, 8*groups))
}

func (s *site) ip(n *nic) netip.Addr { return s.prefix(n, n.number, 4).Addr() }

func (s *site) address(n *nic, number int) *netlink.Addr {
	return &netlink.Addr{IPNet: ipNet(s.prefix(n, number, 3)), Flags: unix.IFA_F_NODAD}
}

func ipNet(p netip.Prefix) *net.IPNet {
	return &net.IPNet{IP: p.Addr().AsSlice(), Mask: net.CIDRMask(p.Bits(), p.Addr().BitLen())}
}

func (s *site) all() []*nic { return slices.Concat(s.nic[0], s.nic[1]) }

func (s *site) close() (err error) {
	for _, ns := range append(s.middle, s.hosts[:]...) {
		if ns != nil {
			err = errors.Join(err, ns.Close())
		}
	}
	return err
}

// namespace sets every sysctl that matters, since a new namespace inherits the machine's.
func namespace(rpFilter int, strictARP, forward bool) (*lab.Namespace, error) {
	ns, err := lab.NewNamespace()
	if err != nil {
		return nil, err
	}
	on := map[bool]int{true: 1}
	for path, value := range map[string]int{
		"ipv4/conf/%s/rp_filter": rpFilter, "ipv4/conf/%s/arp_ignore": on[strictARP], "ipv4/conf/%s/arp_announce": 2 * on[strictARP],
		"ipv4/conf/%s/arp_filter": 0, "ipv4/conf/%s/forwarding": on[forward], "ipv6/conf/%s/forwarding": on[forward],
		"ipv6/conf/%s/accept_dad": 0, "ipv6/conf/%s/keep_addr_on_down": 1,
	} {
		for _, dir := range []string{"all", "default"} {
			err = errors.Join(err, ns.Sysctl(fmt.Sprintf(path, dir), strconv.Itoa(value)))
		}
	}
	return ns, err
}

// build creates the network. Names, numbers and route metrics are shuffled, so that none of them reveals the cabling.
func (s *site) build(r *rand.Rand) (err error) {
	s.middle = make([]*lab.Namespace, 1)
	if s.layout == planes || s.layout == defaults {
		s.middle = make([]*lab.Namespace, max(s.nics[0], s.nics[1]))
	}
	for i := range s.middle {
		if s.middle[i], err = namespace(0, true, s.routed()); err != nil {
			return err
		}
	}
	for h := range s.hosts {
		if s.hosts[h], err = namespace(s.rpFilter[h], s.strictARP, false); err != nil {
			return err
		}
		numbers := r.Perm(s.nics[h])
		for i, plane := range r.Perm(s.nics[h]) {
			n := &nic{host: h, plane: plane, far: s.middle[plane%len(s.middle)], number: 10 + 10*h + numbers[i], metric: 100 + plane}
			switch s.layout {
			case direct, oneSwitch:
				n.subnet = plane
			case planes:
				n.net, n.subnet = plane, h
			case fabric, ecmp, defaults:
				n.net, n.subnet = h, numbers[i]
			case oneSubnet:
			}
			if err := s.plug(n, "e"+strconv.Itoa(i)); err != nil {
				return fmt.Errorf("plugging in NIC %d of host %d: %w", i, h, err)
			}
		}
	}
	return nil
}

// nicRate is the speed of every NIC in bytes a second. It is low so that bursts spread over all rails and cost little CPU.
const nicRate = 2_500_000

func (s *site) plug(n *nic, name string) (err error) {
	host, far, portName := s.hosts[n.host].Netlink(), n.far.Netlink(), fmt.Sprintf("%c%s", 'a'+n.host, name)
	if err := s.hosts[n.host].Connect(name, n.far, portName); err != nil {
		return err
	}
	if n.link, err = host.LinkByName(name); err != nil {
		return err
	}
	if n.port, err = far.LinkByName(portName); err != nil {
		return err
	}
	s.nic[n.host] = append(s.nic[n.host], n)
	if s.routed() {
		err = far.AddrAdd(n.port, s.address(n, 1))
	} else {
		bridge := &netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: "switch"}, MulticastSnooping: new(bool)}
		if s.layout == direct {
			bridge.Name = "cable" + strconv.Itoa(n.plane)
		}
		err = errors.Join(unlessExists(far.LinkAdd(bridge)), far.LinkSetUp(bridge), far.LinkSetMaster(n.port, bridge))
	}
	shaper := &netlink.Tbf{
		QdiscAttrs: netlink.QdiscAttrs{LinkIndex: n.link.Attrs().Index, Handle: netlink.MakeHandle(1, 0), Parent: netlink.HANDLE_ROOT},
		Rate:       nicRate, Buffer: netlink.Xmittime(nicRate, 72<<10), Limit: 256 << 10,
	}
	return errors.Join(err, host.QdiscReplace(shaper), far.LinkSetUp(n.port), host.LinkSetUp(n.link), s.configure(n))
}

func unlessExists(err error) error {
	if errors.Is(err, unix.EEXIST) {
		return nil
	}
	return err
}

// configure gives a NIC its address, routes and rule, as a DHCP client would.
func (s *site) configure(n *nic) error {
	host, index := s.hosts[n.host].Netlink(), n.link.Attrs().Index
	err := unlessExists(host.AddrAdd(n.link, s.address(n, n.number)))
	route := netlink.Route{LinkIndex: index, Dst: ipNet(s.prefix(n, 0, 0).Masked()), Gw: s.address(n, 1).IP, Priority: n.metric}
	if s.layout == planes {
		route.Dst = ipNet(s.prefix(n, 0, 2).Masked())
	}
	if s.layout == ecmp {
		multi := &netlink.Route{Dst: route.Dst}
		for _, o := range s.nic[n.host] {
			if o.fault != disabled {
				multi.MultiPath = append(multi.MultiPath, &netlink.NexthopInfo{LinkIndex: o.link.Attrs().Index, Gw: s.address(o, 1).IP})
			}
		}
		err = errors.Join(err, host.RouteReplace(multi))
	} else if s.routed() {
		err = errors.Join(err, host.RouteReplace(&route))
	}
	if !s.rules[n.host] {
		return err
	}
	rule := netlink.NewRule()
	rule.Src, rule.Table, rule.Priority = ipNet(s.prefix(n, n.number, 4)), 100+n.plane, 100+n.plane
	link := &netlink.Route{LinkIndex: index, Dst: ipNet(s.prefix(n, 0, 3).Masked()), Table: rule.Table, Scope: netlink.SCOPE_LINK}
	err = errors.Join(err, host.RouteReplace(link))
	if route.Table = rule.Table; s.routed() {
		err = errors.Join(err, host.RouteReplace(&route))
	}
	return errors.Join(err, unlessExists(host.RuleAdd(rule)))
}

func (s *site) renumber(n *nic) error {
	err := s.hosts[n.host].Netlink().AddrDel(n.link, s.address(n, n.number))
	n.number += 20
	return errors.Join(err, s.configure(n))
}

type fault string

const (
	healthy   fault = ""
	unplugged fault = "unplugged" // the host sees the carrier go
	dark      fault = "dark"      // everything is dropped silently
	deaf      fault = "deaf"      // only what the host would receive is dropped
	disabled  fault = "disabled"  // ip link set down, which removes routes
)

// set gives a healthy NIC a fault, or heals a faulty one.
func (s *site) set(n *nic, to fault) error {
	host, kind, cut := s.hosts[n.host], max(n.fault, to), to != healthy
	n.fault = to
	switch {
	case kind == healthy:
		return nil
	case kind == dark:
		return errors.Join(host.Drop(n.link.Attrs().Name, cut), n.far.Drop(n.port.Attrs().Name, cut))
	case kind == deaf:
		return host.Drop(n.link.Attrs().Name, cut)
	case kind == unplugged && cut:
		return n.far.Netlink().LinkSetDown(n.port)
	case kind == unplugged:
		return n.far.Netlink().LinkSetUp(n.port)
	case cut:
		return host.Netlink().LinkSetDown(n.link)
	}
	return errors.Join(host.Netlink().LinkSetUp(n.link), s.configure(n))
}

// counters returns the bytes that each NIC has sent and received.
func (s *site) counters() (map[*nic][2]uint64, error) {
	bytes := make(map[*nic][2]uint64)
	for _, n := range s.all() {
		link, err := s.hosts[n.host].Netlink().LinkByIndex(n.link.Attrs().Index)
		if err != nil {
			return nil, err
		}
		bytes[n] = [2]uint64{link.Attrs().Statistics.TxBytes, link.Attrs().Statistics.RxBytes}
	}
	return bytes, nil
}
