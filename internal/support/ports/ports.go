// Package ports finds TCP ports on loopback for programs that must be told theirs before they listen.
//
// A free port that the system chooses is one that it may give to anybody's next connection. These lie below its choice, so that
// between the search and its use only somebody who asks for that very number can take one. Where the system chooses from nearly all
// ports, there are none such, and its own choice has to do.
package ports

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"syscall"
)

const (
	first  = 10240 // below are the ports of well-known services
	usual  = 32768 // the first that the system chooses from, where it does not say
	fewest = 1024  // of fewer ports the search would find the same ones again and again
	tries  = 1000  // so many taken ones in a row mean that something else is wrong
)

// Free gives n addresses on loopback whose ports differ, and at which nobody listens.
func Free(n int) (found []netip.AddrPort, err error) {
	begin := systems()
	for range tries {
		if len(found) == n {
			return found, nil
		}
		port := 0
		if begin >= first+fewest {
			port = first + rand.IntN(begin-first)
		}
		l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: port})
		switch {
		case errors.Is(err, syscall.EADDRINUSE):
			continue
		case err != nil:
			return nil, fmt.Errorf("no free port on loopback: %w", err)
		}
		defer l.Close() // all at the end, so that no port is found twice
		at := l.Addr().(*net.TCPAddr).AddrPort()
		found = append(found, netip.AddrPortFrom(at.Addr().Unmap(), at.Port()))
	}
	return nil, fmt.Errorf("no free loopback port among %d tried", tries)
}

// systems is the first port of those that the system chooses from.
func systems() (port int) {
	text, err := os.ReadFile("/proc/sys/net/ipv4/ip_local_port_range")
	if err != nil { // it is not Linux
		return usual
	}
	if _, err := fmt.Sscan(string(text), &port); err != nil {
		return usual
	}
	return port
}
