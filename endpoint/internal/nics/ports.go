package nics

import (
	"net/netip"
	"slices"
	"time"

	"railyard/internal/paths"
	"railyard/internal/verbsapi"
	"railyard/rail"
)

// This file decides at which of an RDMA port's IP addresses the node listens.

// gidDelay is how long scans are repeated after a change of the host. The kernel updates a port's GID table from a work queue, some time
// after it has announced the address.
const gidDelay = 3 * time.Second

// port follows the addresses of one verbs binding.
//
// Owner: Open, and then the running scan.
type port struct {
	binding rail.Binding
	tables  verbsapi.Ports
	// home is the first address of the highest rank that the port has had. It becomes the main one again whenever it returns.
	home netip.Addr
}

func portsOf(cfg Config) (list []*port) {
	for _, b := range cfg.Bindings {
		if tables := verbsapi.PortsOf(cfg.Kinds[b.Kind]); tables != nil && b.Device != "" {
			list = append(list, &port{binding: b, tables: tables})
		}
	}
	return list
}

// awaitGIDs has the RDMA ports polled for a while.
func (t *Tracker) awaitGIDs() {
	if len(t.ports) > 0 {
		t.gidsSettleAt.Store(int64(t.cfg.Now() + gidDelay))
	}
}

// followPorts replaces each verbs binding of a selection by the addresses of its port. It reports whether the ports have to be
// polled, because one has no address or the host has just changed.
func (t *Tracker) followPorts(s *selection) (waiting bool) {
	for _, p := range t.ports {
		i := slices.IndexFunc(s.wants, func(w *want) bool { return w.Binding == p.binding })
		own := slices.DeleteFunc(slices.Clone(t.devices), func(d *device) bool { return d.want.port != p })
		wants := p.wants(s, own)
		waiting = waiting || len(wants) == 0
		s.wants = slices.Replace(s.wants, i, i+1, wants...)
	}
	return waiting || t.cfg.Now() < time.Duration(t.gidsSettleAt.Load())
}

// wants returns the port's main address, and as spares the others at which it listens already, since peers may know no other. own are the
// port's devices, oldest first.
func (p *port) wants(s *selection, own []*device) (list []*want) {
	var present []netip.Addr
	for _, d := range own {
		// A NIC that is down has no GIDs, but keeps its IPv4 addresses.
		if s.has(d.lastSeenOn.Card, d.ip()) || p.tables.Has(p.binding, d.ip()) {
			present = append(present, d.ip())
		}
	}
	main := p.choose(present)
	if !main.IsValid() && len(own) == 0 {
		return []*want{{Binding: p.binding, port: p}} // Listen says what the port lacks
	}
	// A link-local address would reach none of the peers of a routable one that is only missing for a moment.
	if rank(main) == linkLocal && slices.ContainsFunc(own, func(d *device) bool { return rank(d.ip()) > linkLocal }) {
		main = netip.Addr{}
	}
	if main.IsValid() && !slices.Contains(present, main) {
		list = append(list, &want{Binding: p.binding.At(p.binding.Name, main), port: p})
	}
	for _, d := range own {
		if d.ip() == main || slices.Contains(present, d.ip()) && p.binding.Advertise == "" {
			list = append(list, &want{Binding: d.requested, port: p, spare: d.ip() != main})
		}
	}
	return list
}

// choose returns the main address, given those in use that the port still has. An address in use gives way only to one of a higher rank.
// The order of the GID table says nothing, because the kernel reuses free entries: a rail must not move to a new VLAN that has got one.
func (p *port) choose(present []netip.Addr) (main netip.Addr) {
	if slices.Contains(present, p.home) || p.home.IsValid() && p.tables.Has(p.binding, p.home) {
		main = p.home
	}
	if rank(main) == routableIPv4 || main.IsValid() && p.binding.Fabric.GID != "" {
		return main
	}
	for _, ip := range append(slices.Clone(present), p.tables.Default(p.binding)) {
		if rank(ip) > rank(main) {
			main = ip
		}
	}
	if rank(main) > rank(p.home) {
		p.home = main
	}
	return main
}

// The ranks of addresses. One that more peers can reach is higher.
const (
	noAddress = iota
	linkLocal
	routableIPv6
	routableIPv4
)

func rank(ip netip.Addr) int {
	switch {
	case !ip.IsValid():
		return noAddress
	case ip.IsLinkLocalUnicast():
		return linkLocal
	case ip.Is6():
		return routableIPv6
	}
	return routableIPv4
}

func (d *device) ip() netip.Addr { return paths.IP(d.bound.Address) }
