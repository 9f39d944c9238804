package main

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"railyard/test/lab"
)

const (
	oraclePort = 7500
	oracleWait = 150 * time.Millisecond
)

// listenForOracle answers the oracle's connections with the host's letter, until the listener is closed.
func listenForOracle(h *host) (l net.Listener, err error) {
	err = h.Do(func() error {
		l, err = net.Listen("tcp", fmt.Sprintf(":%d", oraclePort))
		return err
	})
	if err != nil {
		return nil, err
	}
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			_, _ = c.Write([]byte(h.String())) // a failure is the oracle's answer
			c.Close()
		}
	}()
	return l, nil
}

func sockaddr(at netip.AddrPort) (family int, _ unix.Sockaddr) {
	if at.Addr().Is4() {
		return unix.AF_INET, &unix.SockaddrInet4{Addr: at.Addr().As4(), Port: int(at.Port())}
	}
	return unix.AF_INET6, &unix.SockaddrInet6{Addr: at.Addr().As16(), Port: int(at.Port())}
}

// connectIn begins a connection from a namespace, without holding up its thread. The first read or write reports a failure.
func connectIn(ns *lab.Namespace, at netip.AddrPort) (c net.Conn, err error) {
	err = ns.Do(func() error {
		family, to := sockaddr(at)
		fd, err := unix.Socket(family, unix.SOCK_STREAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
		if err != nil {
			return err
		}
		file := os.NewFile(uintptr(fd), "proxy")
		defer file.Close()
		if err := unix.Connect(fd, to); err != nil && !errors.Is(err, unix.EINPROGRESS) {
			return err
		}
		c, err = net.FileConn(file)
		return err
	})
	return c, err
}

// dial is a plain TCP connection. If from is not set, the kernel chooses it.
type dial struct {
	from netip.Addr
	to   netip.AddrPort
}

// answers makes connections from a host, and returns the first byte of each that delivers one in time. It uses system calls, because all
// sockets must be created on the namespace's one thread.
func answers(h *host, dials []dial) (map[dial]byte, error) {
	open := make(map[int]dial)
	defer func() {
		for fd := range open {
			unix.Close(fd)
		}
	}()
	err := h.Do(func() error {
		for _, d := range dials {
			family, to := sockaddr(d.to)
			fd, err := unix.Socket(family, unix.SOCK_STREAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
			if err != nil {
				return err
			}
			open[fd] = d
			if _, from := sockaddr(netip.AddrPortFrom(d.from, 0)); !d.from.IsValid() || unix.Bind(fd, from) == nil {
				_ = unix.Connect(fd, to) // the read tells
			}
		}
		return nil
	})
	time.Sleep(oracleWait)
	got := make(map[dial]byte)
	for fd, d := range open {
		var b [1]byte
		if n, _ := unix.Read(fd, b[:]); n == 1 {
			got[d] = b[0]
		}
	}
	return got, err
}

// oracle returns the pairs of addresses that two nodes may use for data, and between which plain TCP works.
func (s *site) oracle(a, b *host) (pairs []dial, err error) {
	var dials []dial
	for _, from := range s.dataIPs(a) {
		for _, to := range s.dataIPs(b) {
			if s.mayPair(a, b, from, to) {
				dials = append(dials, dial{from, s.public(b, to, oraclePort)})
			}
		}
	}
	got, err := answers(a, dials)
	for _, d := range dials {
		if got[d] != 0 {
			pairs = append(pairs, d)
		}
	}
	return pairs, err
}

func (d dial) String() string { return fmt.Sprint(d.from, ">", d.to.Addr()) }
