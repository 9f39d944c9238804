package main

import (
	"errors"
	"fmt"
	"net/netip"
	"time"

	"github.com/vishvananda/netlink"
)

// This file has the addresses that do not stay with one host: those that every host has, and the floating one.

var (
	// serviceIP is on an interface of every host, which forwards its own connections to host b, as kube-proxy does in IPVS mode.
	serviceIP = netip.MustParseAddr("172.30.0.10")
	// processorLink is each host's end of the link to its own service processor.
	processorLink = netip.MustParsePrefix("172.31.15.2/30")
)

func (s *site) addCommonAddresses(h *host) (err error) {
	links := h.Netlink()
	if s.processors {
		usb, far := &netlink.Veth{}, &netlink.Veth{}
		usb.Name, far.Name = "usb0", fmt.Sprint(h, "usb")
		err = errors.Join(h.Connect(usb.Name, s.middle[0], far.Name), s.middle[0].Netlink().LinkSetUp(far), links.LinkSetUp(usb),
			links.AddrAdd(usb, noDAD(processorLink)))
	}
	if s.service {
		holder := newBridge("kube-ipvs0")
		err = errors.Join(err, links.LinkAdd(holder), links.AddrAdd(holder, noDAD(alone(serviceIP))))
	}
	return err
}

// checkService checks that requests to the service reach its backend, like plain TCP, and not the sender's own node.
func (r *run) checkService() error {
	backend, err := netip.ParseAddrPort(r.names[1])
	if !r.service || err != nil {
		return err
	}
	for port, to := range map[uint16]uint16{nodePort: backend.Port(), oraclePort: oraclePort} {
		if err := r.host[0].ForwardOwn(netip.AddrPortFrom(serviceIP, port), netip.AddrPortFrom(backend.Addr(), to)); err != nil {
			return err
		}
	}
	return r.follow(serviceIP, &r.tally.services)
}

// moveAddress moves the floating address twice: once in good order, and once because its owner has lost power.
func (r *run) moveAddress() error {
	if !r.floating {
		return nil
	}
	if err := r.follow(r.floatingIP(), new(int)); err != nil {
		return err
	}
	r.trace.printf("the floating address moves")
	if err := errors.Join(r.moveFloating(r.host[1], r.host[2]), r.follow(r.floatingIP(), &r.tally.moves)); err != nil {
		return err
	}
	r.trace.printf("its owner dies")
	for _, p := range r.nodes {
		p.expectEnd(r.names[2])
	}
	for _, n := range r.host[2].nic {
		if err := r.change(n, dark); err != nil {
			return err
		}
	}
	return errors.Join(r.nodes[2].kill(), r.moveFloating(r.host[2], r.host[1]), r.follow(r.floatingIP(), &r.tally.deaths))
}

// follow checks that host a's requests to an address reach the host that plain TCP reaches there, and counts that.
func (r *run) follow(ip netip.Addr, count *int) error {
	d := dial{to: netip.AddrPortFrom(ip, oraclePort)}
	got, err := answers(r.host[0], []dial{d})
	if err != nil || got[d] == 0 { // strict reverse path filters can keep a client out
		return err
	}
	*count++
	want, who := r.names[got[d]-'a'], ""
	starved := r.starvationOf(r.pairs...)
	for began := time.Now(); time.Since(began) < promise+min(starved.total(), patience); time.Sleep(roundGap) {
		if who, err = ask(r.nodes[0], whoCommand, at(ip)); err != nil || who == want {
			return err
		}
	}
	return fmt.Errorf("plain TCP reaches %q at %v, and requests reach %q", want, ip, who)
}
