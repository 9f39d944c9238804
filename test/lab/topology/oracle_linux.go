package main

import (
	"fmt"
	"net"
	"net/netip"
	"time"

	"golang.org/x/sys/unix"
)

const (
	oraclePort = 7500
	oracleWait = 150 * time.Millisecond
)

// listenForOracle accepts the oracle's connections at host 1 until the listener is closed.
func (s *site) listenForOracle() (l net.Listener, err error) {
	err = s.hosts[1].Do(func() error {
		l, err = net.Listen("tcp", fmt.Sprintf(":%d", oraclePort))
		return err
	})
	if err != nil {
		return nil, err
	}
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			_, _ = c.Write([]byte{1}) // a failure is the oracle's answer
			c.Close()
		}
	}()
	return l, nil
}

func sockaddr(ip netip.Addr, port int) (family int, at unix.Sockaddr) {
	if ip.Is4() {
		return unix.AF_INET, &unix.SockaddrInet4{Addr: ip.As4(), Port: port}
	}
	return unix.AF_INET6, &unix.SockaddrInet6{Addr: ip.As16(), Port: port}
}

// oracle returns the pairs between which a plain TCP connection delivers a byte. It uses system calls, because all sockets must be
// created on the namespace's one thread.
func (s *site) oracle() (pairs [][2]*nic, err error) {
	err = s.hosts[0].Do(func() error {
		open := make(map[int][2]*nic)
		for _, a := range s.nic[0] {
			for _, b := range s.nic[1] {
				family, from := sockaddr(s.ip(a), 0)
				_, to := sockaddr(s.ip(b), oraclePort)
				fd, err := unix.Socket(family, unix.SOCK_STREAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
				if err != nil {
					return err
				}
				defer unix.Close(fd)
				if unix.Bind(fd, from) == nil {
					_ = unix.Connect(fd, to) // the read tells
					open[fd] = [2]*nic{a, b}
				}
			}
		}
		time.Sleep(oracleWait)
		for fd, pair := range open {
			if n, _ := unix.Read(fd, make([]byte, 1)); n == 1 {
				pairs = append(pairs, pair)
			}
		}
		return nil
	})
	return pairs, err
}
