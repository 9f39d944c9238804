// Package ports finds TCP ports on loopback for programs that must be told theirs before they listen.
//
// A free port that the system chooses is one that it may give to anybody's next connection. These lie below its choice, so that
// between the search and its use only somebody who asks for that very number can take one. Where the system chooses from nearly all
// ports, there are none such, and its own choice has to do.
//
// Callers of this package never get the same port of that range, even in different processes. Each process claims blocks of ports.
package ports

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"sync"
	"syscall"
)

const (
	first  = 10240 // below are the ports of well-known services
	usual  = 32768 // the first that the system chooses from, where it does not say
	fewest = 1024  // of fewer ports the search would find the same ones again and again
	tries  = 1000  // so many taken ones in a row mean that something else is wrong
	block  = 32    // ports in one claim
)

// supply hands out each port of its blocks once. A UDP socket on the first port of a block keeps other processes from claiming it.
type supply struct {
	mu     sync.Mutex
	claims []*net.UDPConn // open until the process ends
	next   int            // a multiple of block if none is left
}

var own supply

// take returns a new port below end. It fails with EADDRINUSE if the block that it tries is taken.
func (s *supply) take(end int) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.next%block == 0 {
		start := first + block*rand.IntN((end-first)/block)
		claim, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1), Port: start})
		if err != nil {
			return 0, err
		}
		s.claims = append(s.claims, claim)
		s.next = start + 1
	}
	port := s.next
	s.next++
	return port, nil
}

// listen listens on a new port below end, or on the system's choice if there are too few of those.
func (s *supply) listen(end int) (l *net.TCPListener, err error) {
	port := 0
	if end >= first+fewest {
		port, err = s.take(end)
		if err != nil {
			return nil, err
		}
	}
	return net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: port})
}

// Free gives n addresses on loopback whose ports differ, and at which nobody listens.
func Free(n int) (found []netip.AddrPort, err error) {
	begin := systems()
	for range tries {
		if len(found) == n {
			return found, nil
		}
		l, err := own.listen(begin)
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
