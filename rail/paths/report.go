package paths

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"net/netip"
	"slices"
	"strings"

	"railyard/internal/base/escape"

	"google.golang.org/protobuf/proto"
)

//go:generate go build -o ../../bin/protoc-gen-go google.golang.org/protobuf/cmd/protoc-gen-go
//go:generate protoc -I../.. --plugin=protoc-gen-go=../../bin/protoc-gen-go --go_out=../.. --go_opt=module=railyard rail/paths/report.proto

// Limits of a report. With a handshake's other fields it has to fit into one frame of 64 KiB.
const (
	MaxRoutes          = 512
	maxReportBytes     = 40 << 10
	maxReportAddresses = 256
	maxLinkPorts       = 64
)

var errReport = errors.New("malformed path report")

// Survey is a Host at one moment. It is not changed once it is shared.
type Survey struct {
	Host
	// Serial orders the surveys for one session.
	Serial uint64
}

// Encode returns the report for a peer with the given addresses. Routes that do not fit are left out, and so count as unknown.
func (s *Survey) Encode(peer []Address) ([]byte, error) {
	m := &Report{Serial: s.Serial, Links: encodeLinks(s.Links)}
	for i, a := range s.Addresses {
		subnet, _ := a.Subnet.MarshalText() // it cannot fail
		m.Addresses = append(m.Addresses, &ReportAddress{
			Kind: a.Kind, Address: a.Address, Bound: a.Bound, Nic: escape.Text(a.NIC), Parent: escape.Text(a.Parent), Mac: a.MAC,
			Subnet: string(subnet), PinnedPort: uint32(a.PinnedPort), Down: a.Down, Away: a.Away, Secondary: a.Secondary,
			WeakArp: a.WeakARP, Plane: a.Plane, DialOnly: a.DialOnly,
			Role: uint32(a.Role), Connections: uint32(a.Connections), Drained: a.Drained,
		})
		for _, p := range peer {
			r, known := s.routeInUse(a, p.Address, peer)
			if !known {
				continue
			}
			m.Destinations = appendNew(m.Destinations, []string{p.Address})
			m.Routes = append(m.Routes, &ReportRoute{
				From: uint32(i), To: uint32(slices.Index(m.Destinations, p.Address)), Egress: escape.Text(r.Egress), Multipath: r.Multipath,
				Unreachable: r.Unreachable, Pinnable: r.Pinnable, Gateway: r.Gateway.AsSlice(), NextHop: r.NextHop,
				PinnedNextHop: r.PinnedNextHop, Forbidden: r.Forbidden, Hops: escape.Text(r.Hops),
			})
		}
	}
	for len(m.Routes) > MaxRoutes || proto.Size(m) > maxReportBytes {
		if len(m.Routes) == 0 {
			return nil, fmt.Errorf("%d addresses do not fit into a path report", len(m.Addresses))
		}
		m.Routes = m.Routes[:len(m.Routes)/2]
	}
	return proto.Marshal(m)
}

// routeInUse returns the route that connections to one of the peer's addresses take. The peer does not know of the proxies that lead to it.
func (s *Survey) routeInUse(from Address, to string, peer []Address) (Route, bool) {
	r, known := s.Routes[Pair{from.Bound, to}]
	for _, p := range peer {
		if viaProxy, ok := s.Routes[Pair{from.Bound, p.Address}]; ok && p.Behind == to && to != "" && r.Strays(from.NIC) {
			r = viaProxy
		}
	}
	return r, known
}

// Decode parses a peer's report.
func Decode(b []byte) (*Survey, error) {
	if len(b) > maxReportBytes {
		return nil, fmt.Errorf("%w: %d bytes long", errReport, len(b))
	}
	m := &Report{}
	if err := proto.Unmarshal(b, m); err != nil {
		return nil, errors.Join(errReport, err)
	}
	if len(m.Addresses) > maxReportAddresses || len(m.Routes) > MaxRoutes {
		return nil, fmt.Errorf("%w: %d addresses and %d routes", errReport, len(m.Addresses), len(m.Routes))
	}
	s := &Survey{Serial: m.Serial, Routes: make(map[Pair]Route, len(m.Routes))}
	for _, a := range m.Addresses {
		var subnet netip.Prefix
		if subnet.UnmarshalText([]byte(a.Subnet)) != nil || a.PinnedPort > math.MaxUint16 {
			return nil, fmt.Errorf("%w: subnet %q, port %d", errReport, a.Subnet, a.PinnedPort)
		}
		s.Addresses = append(s.Addresses, Address{
			Kind: a.Kind, Address: a.Address, Bound: a.Bound, NIC: escape.Text(a.Nic), Parent: escape.Text(a.Parent), MAC: a.Mac,
			Subnet: subnet, PinnedPort: uint16(a.PinnedPort), Down: a.Down, Away: a.Away, Secondary: a.Secondary, WeakARP: a.WeakArp,
			Plane: a.Plane, DialOnly: a.DialOnly, Drained: a.Drained,
			Role: Role(min(a.Role, uint32(ContactOnly))), Connections: int(min(a.Connections, MaxRails)),
		})
	}
	for _, r := range m.Routes {
		if r.From >= uint32(len(s.Addresses)) || r.To >= uint32(len(m.Destinations)) {
			return nil, fmt.Errorf("%w: a route between addresses that it does not list", errReport)
		}
		gateway, _ := netip.AddrFromSlice(r.Gateway)
		s.Routes[Pair{s.Addresses[r.From].Bound, m.Destinations[r.To]}] = Route{
			Egress: escape.Text(r.Egress), Multipath: r.Multipath, Unreachable: r.Unreachable, Pinnable: r.Pinnable, Gateway: gateway,
			NextHop: r.NextHop, PinnedNextHop: r.PinnedNextHop, Forbidden: r.Forbidden, Hops: hopsOf(r),
		}
	}
	var err error
	if s.Links, err = decodeLinks(m.Links); err != nil {
		return nil, err
	}
	return s, nil
}

func encodeLinks(links map[string]Link) (list []*ReportLink) {
	for _, name := range slices.Sorted(maps.Keys(links)) {
		l := links[name]
		if len(l.Ports) > maxLinkPorts {
			l.Ports, l.Needed, l.Unknown = []string{name}, []string{name}, []string{name}
		}
		list = append(list, &ReportLink{Name: escape.Text(name), Ports: allPrintable(l.Ports), Needed: allPrintable(l.Needed),
			Unknown: allPrintable(l.Unknown), Routed: l.Routed, Drained: l.Drained})
	}
	return list
}

func decodeLinks(list []*ReportLink) (links map[string]Link, err error) {
	if len(list) > MaxRoutes {
		return nil, fmt.Errorf("%w: %d links", errReport, len(list))
	}
	for _, l := range list {
		if len(l.Ports) == 0 || max(len(l.Ports), len(l.Needed), len(l.Unknown)) > maxLinkPorts {
			return nil, fmt.Errorf("%w: a link with no ports, or more than %d", errReport, maxLinkPorts)
		}
		if links == nil {
			links = make(map[string]Link)
		}
		links[escape.Text(l.Name)] = Link{Ports: allPrintable(l.Ports), Needed: allPrintable(l.Needed), Unknown: allPrintable(l.Unknown),
			Routed: l.Routed, Drained: l.Drained}
	}
	return links, nil
}

func allPrintable(names []string) (list []string) {
	for _, name := range names {
		list = append(list, escape.Text(name))
	}
	return list
}

// maxHops bounds the next hops of a reported route. More count as unknown.
const maxHops = 64

func hopsOf(r *ReportRoute) string {
	if !r.Multipath || r.Egress != "" || strings.Count(r.Hops, hopSeparator) >= maxHops {
		return ""
	}
	return escape.Text(r.Hops)
}
