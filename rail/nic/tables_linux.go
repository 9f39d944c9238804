package nic

import (
	"encoding/binary"
	"fmt"
	"net"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// exchange sends an rtnetlink request, and returns the payloads of the replies. Tests substitute a recording.
type exchange func(kind, flags uint16, payload []byte) ([][]byte, error)

// dialKernel returns an exchange on one socket, and a function that closes it.
func dialKernel() (ask exchange, done func()) {
	socket, err := nl.Subscribe(unix.NETLINK_ROUTE)
	if err != nil {
		return func(uint16, uint16, []byte) ([][]byte, error) { return nil, fmt.Errorf("opening netlink: %w", err) }, func() {}
	}
	sockets := map[int]*nl.SocketHandle{unix.NETLINK_ROUTE: {Socket: socket}}
	return func(kind, flags uint16, payload []byte) ([][]byte, error) {
		request := nl.NewNetlinkRequest(int(kind), int(flags))
		request.Sockets, request.RawData = sockets, payload
		return request.Execute(unix.NETLINK_ROUTE, 0)
	}, socket.Close
}

// tables looks up single entries of the kernel's link, route, neighbor and forwarding tables, so that the cost does not grow with their
// size. An entry that cannot be read counts as absent, unless a method returns an error.
type tables struct {
	ask   exchange
	links map[int]netlink.Link
}

func newTables(ask exchange) *tables { return &tables{ask, make(map[int]netlink.Link)} }

func (k *tables) request(kind, flags uint16, parts ...nl.NetlinkRequestData) ([][]byte, error) {
	var payload []byte
	for _, p := range parts {
		payload = append(payload, p.Serialize()...)
	}
	replies, err := k.ask(kind, flags, payload)
	if err == nil && len(replies) == 0 {
		err = unix.ENOENT
	}
	return replies, err
}

func number(kind, value int) *nl.RtAttr { return nl.NewRtAttr(kind, nl.Uint32Attr(uint32(value))) }

// skipStats is RTEXT_FILTER_SKIP_STATS. Reading the counters of some NICs takes a call to their firmware.
const skipStats = 1 << 3

func (k *tables) getLinks(flags uint16, index int, filter ...nl.NetlinkRequestData) (list []netlink.Link, err error) {
	header := nl.NewIfInfomsg(unix.AF_UNSPEC)
	header.Index = int32(index)
	parts := append([]nl.NetlinkRequestData{header, number(unix.IFLA_EXT_MASK, skipStats)}, filter...)
	replies, err := k.request(unix.RTM_GETLINK, flags, parts...)
	if err != nil {
		return nil, err
	}
	for _, reply := range replies {
		l, err := netlink.LinkDeserialize(nil, reply)
		if err != nil {
			return nil, err
		}
		k.links[l.Attrs().Index], list = l, append(list, l)
	}
	return list, nil
}

func (k *tables) byName(name string) (netlink.Link, error) {
	list, err := k.getLinks(0, 0, nl.NewRtAttr(unix.IFLA_IFNAME, nl.ZeroTerminated(name)))
	if err != nil {
		return nil, err
	}
	return list[0], nil
}

func (k *tables) byIndex(index int) (netlink.Link, error) {
	if l := k.links[index]; l != nil {
		return l, nil
	}
	list, err := k.getLinks(0, index)
	if err != nil {
		return nil, err
	}
	return list[0], nil
}

// members returns the ports of a bridge or the members of a bond.
func (k *tables) members(master netlink.Link) []netlink.Link {
	index := master.Attrs().Index
	list, _ := k.getLinks(unix.NLM_F_DUMP, 0, number(unix.IFLA_MASTER, index))
	return slices.DeleteFunc(list, func(l netlink.Link) bool { return l.Attrs().MasterIndex != index })
}

// fibEntry is a route. It has several hops with ECMP.
type fibEntry struct {
	local bool
	hops  []fibHop
}

type fibHop struct {
	index   int
	gateway netip.Addr
}

func familyOf(ip netip.Addr) uint8 {
	if ip.Is4() {
		return unix.AF_INET
	}
	return unix.AF_INET6
}

// route returns the route of a flow. device restricts the lookup to an interface or a VRF, unless it is 0.
func (k *tables) route(f flow, device int) (entry fibEntry) {
	header := &nl.RtMsg{Family: familyOf(f.to), Dst_len: uint8(f.to.BitLen()), Flags: unix.RTM_F_FIB_MATCH}
	parts := []nl.NetlinkRequestData{header, nl.NewRtAttr(unix.RTA_DST, f.to.AsSlice()), number(unix.RTA_OIF, device)}
	if f.from.IsValid() {
		header.Src_len, parts = uint8(f.from.BitLen()), append(parts, nl.NewRtAttr(unix.RTA_SRC, f.from.AsSlice()))
	}
	replies, err := k.request(unix.RTM_GETROUTE, 0, parts...)
	if err != nil {
		return entry
	}
	entry.local = nl.DeserializeRtMsg(replies[0]).Type == unix.RTN_LOCAL
	attrs, _ := nl.ParseRouteAttrAsMap(replies[0][unix.SizeofRtMsg:])
	if oif := attrs[unix.RTA_OIF].Value; len(oif) == 4 {
		entry.hops = []fibHop{{int(binary.NativeEndian.Uint32(oif)), addrOf(attrs[unix.RTA_GATEWAY].Value)}}
	}
	for rest := attrs[unix.RTA_MULTIPATH].Value; len(rest) >= unix.SizeofRtNexthop; {
		next := nl.DeserializeRtNexthop(rest)
		size := min(max(int(next.RtNexthop.Len), unix.SizeofRtNexthop), len(rest))
		nested, _ := nl.ParseRouteAttrAsMap(rest[unix.SizeofRtNexthop:size])
		entry.hops, rest = append(entry.hops, fibHop{int(next.Ifindex), addrOf(nested[unix.RTA_GATEWAY].Value)}), rest[size:]
	}
	return entry
}

// owner returns the interface that has a local address, or nil.
func (k *tables) owner(ip netip.Addr) netlink.Link {
	if !ip.IsValid() {
		return nil
	}
	entry := k.route(flow{to: ip}, 0)
	if !entry.local || len(entry.hops) == 0 {
		return nil
	}
	l, _ := k.byIndex(entry.hops[0].index)
	return l
}

func (k *tables) neighbor(header *netlink.Ndmsg, keys ...nl.NetlinkRequestData) netlink.Neigh {
	replies, err := k.request(unix.RTM_GETNEIGH, 0, append([]nl.NetlinkRequestData{header}, keys...)...)
	if err != nil {
		return netlink.Neigh{}
	}
	n, err := netlink.NeighDeserialize(replies[0])
	if err != nil {
		return netlink.Neigh{}
	}
	return *n
}

// nextHopMACs returns the MAC addresses that the traffic is sent to, as far as they are resolved.
func (k *tables) nextHopMACs(t traffic) (macs []net.HardwareAddr) {
	if t.on == nil {
		return nil
	}
	index := t.on.Attrs().Index
	var seen []netip.Addr
	for _, f := range t.flows {
		for _, hop := range k.route(f, index).hops {
			next := hop.gateway
			if !next.IsValid() {
				next = f.to
			}
			if hop.index != index || slices.Contains(seen, next) {
				continue
			}
			seen = append(seen, next)
			n := k.neighbor(&netlink.Ndmsg{Family: familyOf(next), Index: uint32(index)}, nl.NewRtAttr(unix.NDA_DST, next.AsSlice()))
			if len(n.HardwareAddr) > 0 {
				macs = append(macs, n.HardwareAddr)
			}
		}
	}
	return macs
}

// bridgePort returns the index of the port at which a bridge has learned a MAC address, or 0. A bridge that filters VLANs files
// untagged frames under VLAN 1 by default, and any other bridge files all frames under none.
func (k *tables) bridgePort(bridge netlink.Link, mac net.HardwareAddr, vlan int) int {
	keys := []nl.NetlinkRequestData{number(unix.NDA_MASTER, bridge.Attrs().Index), nl.NewRtAttr(unix.NDA_LLADDR, mac)}
	if b, ok := bridge.(*netlink.Bridge); ok && b.VlanFiltering != nil && *b.VlanFiltering {
		keys = append(keys, nl.NewRtAttr(unix.NDA_VLAN, nl.Uint16Attr(uint16(max(vlan, 1)))))
	}
	if port := k.neighbor(&netlink.Ndmsg{Family: unix.AF_BRIDGE}, keys...).LinkIndex; port != bridge.Attrs().Index {
		return port
	}
	return 0
}

// vxlanRemote returns the tunnel endpoint behind which a VXLAN has a MAC address, if it has it.
func (k *tables) vxlanRemote(vxlan netlink.Link, mac net.HardwareAddr) netip.Addr {
	header := &netlink.Ndmsg{Family: unix.AF_BRIDGE, Index: uint32(vxlan.Attrs().Index), Flags: unix.NTF_SELF}
	return addrOf(k.neighbor(header, nl.NewRtAttr(unix.NDA_LLADDR, mac)).IP)
}
