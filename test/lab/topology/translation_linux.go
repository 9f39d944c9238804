package main

import (
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"

	"railyard/test/lab"
)

// This file puts something between host a and the others that no routing table shows. Each plane's router does it.

type translation string

const (
	untranslated translation = ""
	behindNAT    translation = "nat"       // a has private addresses, and its connections are masqueraded
	forwarded    translation = "forwarded" // the others have private addresses, and a port of the router is forwarded to each
	proxied      translation = "proxied"   // the same with a TCP proxy
)

// privateNet is added to the second group of a private address. No other host has a route to it, except a default route.
const privateNet = 100

// translate turns a site into one of routed planes that only host a can open sessions across.
func (s *spec) translate(r *rand.Rand) {
	s.translation, s.layout, s.management = pick(r, behindNAT, forwarded, proxied), planes, pick(r, noManagement, leftOut)
	s.ipv6, s.floating, s.tunnel, s.gateway = false, false, noTunnel, s.management == leftOut
	nics := pick(r, 2, 2, 3)
	s.hosts, s.sessions = s.hosts[:3], s.sessions[:2]
	for h := range s.hosts {
		s.hosts[h] = hostSpec{nics: nics, naming: pick(r, byNIC, byAddress, wildcard), rpFilter: r.IntN(3), rules: oneIn(r, 2)}
	}
	for i := range s.sessions {
		s.sessions[i].hosts = [2]int{0, i + 1}
	}
}

func (s spec) private(h int) bool {
	return s.translation != untranslated && (h == 0) == (s.translation == behindNAT)
}

// public returns where host a reaches a port at an address of another host.
func (s *site) public(h *host, ip netip.Addr, port uint16) netip.AddrPort {
	i := slices.IndexFunc(h.data(), func(n *nic) bool { return s.ip(n) == ip })
	if i < 0 || h.index == 0 || !s.private(h.index) {
		return netip.AddrPortFrom(ip, port)
	}
	return netip.AddrPortFrom(s.beside(s.host[0].inPlane(h.nic[i].plane), 1, 4).Addr(), port+uint16(h.index))
}

func (s *site) addTranslation() (err error) {
	for _, n := range s.all() {
		if n.plane == managementPlane || !s.private(n.host.index) {
			continue
		}
		if s.translation == behindNAT {
			err = errors.Join(err, n.far.Masquerade(s.beside(n, 0, 3)))
			continue
		}
		for _, port := range []uint16{nodePort, oraclePort} {
			from, to := s.public(n.host, s.ip(n), port), netip.AddrPortFrom(s.ip(n), port)
			if s.translation == forwarded {
				err = errors.Join(err, n.far.ForwardPort(from, to))
			} else {
				err = errors.Join(err, s.proxy(n.far, from, to))
			}
		}
	}
	return err
}

// proxy relays connections until the site is closed.
func (s *site) proxy(ns *lab.Namespace, from, to netip.AddrPort) error {
	var l net.Listener
	if err := ns.Do(func() (err error) { l, err = net.Listen("tcp", from.String()); return err }); err != nil {
		return err
	}
	s.proxies = append(s.proxies, l)
	s.accepting.Go(func() {
		for near, err := l.Accept(); err == nil; near, err = l.Accept() {
			if far, err := connectIn(ns, to); err == nil {
				go relay(near, far)
			} else {
				near.Close()
			}
		}
	})
	return nil
}

func relay(near, far net.Conn) {
	defer near.Close()
	defer far.Close()
	done := make(chan struct{}, 2)
	pass := func(to, from net.Conn) {
		_, _ = io.Copy(to, from) // the end of either direction ends both
		done <- struct{}{}
	}
	go pass(far, near)
	go pass(near, far)
	<-done
}
