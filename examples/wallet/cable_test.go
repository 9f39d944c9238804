//go:build postgres && linux

package main

import (
	"net"
	"net/netip"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// network connects hosts, which are addresses on loopback. Each node advertises a relay, and dials from its own address.
type network struct {
	// unplugged is the host whose cable is cut, or nil. Its connections stall in both directions, without an error.
	unplugged atomic.Pointer[netip.Addr]
}

// relay returns an address that leads to the target.
func (n *network) relay(t *testing.T, target netip.AddrPort) string {
	listener, err := net.Listen("tcp", netip.AddrPortFrom(target.Addr(), 0).String())
	require.NoError(t, err)
	t.Cleanup(func() {
		n.unplugged.Store(nil)
		listener.Close()
	})
	go func() {
		for {
			in, err := listener.Accept()
			if err != nil {
				return
			}
			go n.connect(in, target)
		}
	}()
	return listener.Addr().String()
}

func (n *network) connect(in net.Conn, target netip.AddrPort) {
	defer in.Close()
	source := in.RemoteAddr().(*net.TCPAddr)
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: source.IP}}
	n.awaitCables(source.AddrPort().Addr(), target.Addr())
	out, err := dialer.Dial("tcp", target.String())
	if err != nil {
		return
	}
	forward := func(to, from net.Conn) {
		defer to.Close()
		for buffer := make([]byte, 32<<10); ; {
			count, readErr := from.Read(buffer)
			n.awaitCables(source.AddrPort().Addr(), target.Addr())
			if _, err := to.Write(buffer[:count]); err != nil || readErr != nil {
				return
			}
		}
	}
	go forward(out, in)
	forward(in, out)
}

func (n *network) awaitCables(a, b netip.Addr) {
	for host := n.unplugged.Load(); host != nil && a != b && (*host == a || *host == b); host = n.unplugged.Load() {
		time.Sleep(10 * time.Millisecond)
	}
}
