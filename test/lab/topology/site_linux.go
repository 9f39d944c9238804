package main

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"sync"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"railyard/test/lab"
)

// site is the network of a spec.
type site struct {
	spec
	host []*host
	// middle holds the switches or the routers.
	middle []*lab.Namespace
	// renumbered counts the addresses that were handed out after the start.
	renumbered int
	proxies    []net.Listener
	accepting  sync.WaitGroup // the proxies
}

type host struct {
	hostSpec
	*lab.Namespace
	index int
	// nic lists the physical NICs, the one for management last.
	nic []*nic
	// floats says that the host has the floating address.
	floats bool
}

func (h *host) String() string { return string(rune('a' + h.index)) }

// data returns the NICs other than the one for management.
func (h *host) data() []*nic { return h.nic[:h.nics] }

// inPlane returns the NIC of a plane.
func (h *host) inPlane(plane int) *nic {
	return h.nic[slices.IndexFunc(h.nic, func(n *nic) bool { return n.plane == plane })]
}

// nic is a host's physical NIC and the port that it is plugged into.
type nic struct {
	host *host
	// plane numbers the switch, router or cable. peer is the host at the other end of a cable.
	plane, peer int
	// upper has the addresses. It is link, or the bridge that link is a port of.
	link, upper, port netlink.Link
	far               *lab.Namespace
	// The address is 10.net.subnet.number, or the like in IPv6.
	net, subnet, number int
	fault               fault
}

const managementPlane = 99

func (n *nic) name() string   { return n.link.Attrs().Name }
func (n *nic) String() string { return fmt.Sprintf("%v.%s", n.host, n.name()) }

func (s *site) all() (list []*nic) {
	for _, h := range s.host {
		list = append(list, h.nic...)
	}
	return list
}

func (s *site) close() (err error) {
	for _, l := range s.proxies {
		err = errors.Join(err, l.Close())
	}
	s.accepting.Wait()
	for _, h := range s.host {
		err = errors.Join(err, h.Close())
	}
	for _, ns := range s.middle {
		err = errors.Join(err, ns.Close())
	}
	return err
}

// setSysctls sets every one that matters, since a new namespace inherits the machine's. A site with addresses on lo has a routing
// daemon, which withdraws the routes over a NIC without a carrier.
func (s *site) setSysctls(ns *lab.Namespace, rpFilter int, strictARP, forward bool) (err error) {
	on := map[bool]int{true: 1}
	for path, value := range map[string]int{
		"ipv4/conf/%s/rp_filter": rpFilter, "ipv4/conf/%s/arp_ignore": on[strictARP], "ipv4/conf/%s/arp_announce": 2 * on[strictARP],
		"ipv4/conf/%s/arp_filter": 0, "ipv4/conf/%s/forwarding": on[forward], "ipv6/conf/%s/forwarding": on[forward],
		"ipv6/conf/%s/accept_dad": 0, "ipv6/conf/%s/keep_addr_on_down": 1, "ipv6/conf/%s/disable_ipv6": on[!s.ipv6],
		"ipv4/conf/%s/ignore_routes_with_linkdown": on[s.layout == loopback],
		"ipv6/conf/%s/ignore_routes_with_linkdown": on[s.layout == loopback],
	} {
		for _, dir := range []string{"all", "default"} {
			err = errors.Join(err, ns.Sysctl(fmt.Sprintf(path, dir), strconv.Itoa(value)))
		}
	}
	return err
}

// build creates the network.
func (s *site) build(r *rand.Rand) error {
	routers := 1
	if s.layout == planes || s.layout == defaults {
		routers = slices.MaxFunc(s.hosts, func(a, b hostSpec) int { return a.nics - b.nics }).nics
	}
	for range routers {
		ns, err := lab.NewNamespace()
		if err != nil {
			return err
		}
		s.middle = append(s.middle, ns)
		if err := s.setSysctls(ns, 0, true, s.routed()); err != nil {
			return err
		}
	}
	for i, spec := range s.hosts {
		ns, err := lab.NewNamespace()
		if err != nil {
			return err
		}
		h := &host{hostSpec: spec, Namespace: ns, index: i, floats: s.floating && i == 1}
		s.host = append(s.host, h)
		if err := errors.Join(s.setSysctls(ns, h.rpFilter, s.strictARP, false), s.buildHost(r, h), s.addCommonAddresses(h)); err != nil {
			return fmt.Errorf("building host %v: %w", h, err)
		}
	}
	for _, h := range s.host {
		if err := s.addTunnel(h); err != nil {
			return fmt.Errorf("adding the tunnel of host %v: %w", h, err)
		}
	}
	return s.addTranslation()
}

// buildHost plugs a host in. Names, numbers and route metrics are shuffled, so that none of them reveals the cabling.
func (s *site) buildHost(r *rand.Rand, h *host) error {
	count, numbers := len(s.hosts), r.Perm(h.nics)
	for i, plane := range r.Perm(h.nics) {
		n := &nic{host: h, plane: plane, far: s.middle[plane%len(s.middle)], number: 10 + 10*h.index + numbers[i]}
		switch s.layout {
		case direct, oneSwitch:
			n.subnet = plane
		case planes:
			if n.net, n.subnet = plane, h.index; s.private(h.index) {
				n.net += privateNet
			}
		case fabric, ecmp, loopback, defaults:
			n.net, n.subnet = h.index, numbers[i]
		case ring, mesh, meshOnLo:
			if n.peer = (h.index + 1 + plane) % count; s.layout == ring && plane == 1 {
				n.peer = (h.index + count - 1) % count
			}
			if n.plane = 10*min(h.index, n.peer) + max(h.index, n.peer); s.layout == ring {
				n.subnet = n.plane
			} else {
				n.number = 10 + 10*h.index
			}
		case oneSubnet:
		}
		if err := s.plug(n, "e"+strconv.Itoa(i)); err != nil {
			return err
		}
	}
	if s.management == noManagement {
		return nil
	}
	return s.plug(&nic{host: h, plane: managementPlane, far: s.middle[0], net: managementNet, number: 10 + h.index}, "m0")
}

// nicRate is the speed of every NIC in bytes a second. It is low so that bursts spread over all rails and cost little CPU.
const nicRate = 2_500_000

func (s *site) plug(n *nic, name string) (err error) {
	host, far, portName := n.host.Netlink(), n.far.Netlink(), n.host.String()+name
	if err := n.host.Connect(name, n.far, portName); err != nil {
		return err
	}
	if n.link, err = host.LinkByName(name); err != nil {
		return err
	}
	if n.port, err = far.LinkByName(portName); err != nil {
		return err
	}
	n.upper, n.host.nic = n.link, append(n.host.nic, n)
	if s.routed() && n.plane != managementPlane {
		err = far.AddrAdd(n.port, s.address(n, 1))
	} else {
		bridge := newBridge("plane" + strconv.Itoa(n.plane))
		if s.switched() && n.plane != managementPlane {
			bridge.Name = "switch"
		}
		err = errors.Join(unlessExists(far.LinkAdd(bridge)), far.LinkSetUp(bridge), far.LinkSetMaster(n.port, bridge))
	}
	if n.host.bridged && n.plane != managementPlane {
		err = errors.Join(err, s.addBridge(n))
	}
	shaper := &netlink.Tbf{
		LinkIndex: n.link.Attrs().Index, Handle: netlink.MakeHandle(1, 0), Parent: netlink.HANDLE_ROOT,
		Rate: nicRate, Buffer: netlink.Xmittime(nicRate, 72<<10), Limit: 256 << 10,
	}
	if err = errors.Join(err, host.QdiscReplace(shaper), far.LinkSetUp(n.port), host.LinkSetUp(n.link), s.configure(n)); err != nil {
		return fmt.Errorf("plugging in %v: %w", n, err)
	}
	return nil
}

func newBridge(name string) *netlink.Bridge {
	return &netlink.Bridge{Name: name, MulticastSnooping: new(bool)}
}

// addBridge makes a NIC the uplink of a bridge. The guest keeps the bridge's carrier up when the NIC loses its own.
func (s *site) addBridge(n *nic) (err error) {
	host, digit := n.host.Netlink(), n.name()[1:]
	bridge, guest, inside := newBridge("br"+digit), &netlink.Veth{}, &netlink.Veth{}
	bridge.HardwareAddr = net.HardwareAddr{2, 0, 0, 0, byte(n.host.index), byte(n.plane)}
	guest.Name, inside.Name = "guest"+digit, fmt.Sprint(n.host, "guest", digit)
	err = errors.Join(host.LinkAdd(bridge), n.host.Connect(guest.Name, n.far, inside.Name), host.LinkSetMaster(n.link, bridge),
		host.LinkSetMaster(guest, bridge), host.LinkSetUp(guest), n.far.Netlink().LinkSetUp(inside), host.LinkSetUp(bridge))
	n.upper = bridge
	return errors.Join(err, n.far.Netlink().LinkSetARPOff(inside))
}

const tunnelName = "vx0"

// addTunnel connects a host to all others by a VXLAN.
func (s *site) addTunnel(h *host) error {
	if s.tunnel == noTunnel {
		return nil
	}
	under, host := h.inPlane(0), h.Netlink()
	vxlan := &netlink.Vxlan{Name: tunnelName, MTU: 1400, VxlanId: 7, Port: 4789, Learning: true,
		SrcAddr: s.ip(under).AsSlice()}
	if s.tunnel == boundTunnel {
		vxlan.VtepDevIndex = under.upper.Attrs().Index
	}
	err := errors.Join(host.LinkAdd(vxlan), host.LinkSetUp(vxlan), host.AddrAdd(vxlan, noDAD(s.prefix(tunnelNet, 0, 10+h.index, 3))))
	for _, other := range s.host {
		if other != h {
			err = errors.Join(err, host.NeighAppend(&netlink.Neigh{LinkIndex: vxlan.Index, Family: unix.AF_BRIDGE, Flags: unix.NTF_SELF,
				State: unix.NUD_PERMANENT, HardwareAddr: make(net.HardwareAddr, 6), IP: s.ip(other.inPlane(0)).AsSlice()}))
		}
	}
	return err
}

func unlessExists(err error) error {
	if errors.Is(err, unix.EEXIST) {
		return nil
	}
	return err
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
	kind, cut := max(n.fault, to), to != healthy
	n.fault = to
	switch {
	case kind == healthy:
		return nil
	case kind == dark:
		return errors.Join(n.host.Drop(n.name(), cut), n.far.Drop(n.port.Attrs().Name, cut))
	case kind == deaf:
		return n.host.Drop(n.name(), cut)
	case kind == unplugged && cut:
		return errors.Join(n.far.Netlink().LinkSetDown(n.port), s.routeToLoopback(n))
	case kind == unplugged:
		return errors.Join(n.far.Netlink().LinkSetUp(n.port), s.routeToLoopback(n))
	case cut:
		return errors.Join(n.host.Netlink().LinkSetDown(n.link), s.routeToLoopback(n))
	}
	return errors.Join(n.host.Netlink().LinkSetUp(n.link), s.configure(n))
}
