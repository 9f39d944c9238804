package tcp

import (
	"context"
	"errors"
	"net"
	"strings"
	"syscall"

	"railyard/rail/nic"
)

// listen opens a listening socket, which shares its port if ctx asks for that.
func listen(ctx context.Context, address string, control controlFunc) (net.Listener, error) {
	sharing, network := nic.SharingOf(ctx), "tcp"
	lc := net.ListenConfig{Control: control, KeepAlive: -1}
	lc.SetMultipathTCP(false)
	if sharing == nic.Guest {
		lc.Control = func(network, address string, raw syscall.RawConn) error {
			return errors.Join(nic.SharePort(raw), control(network, address, raw))
		}
	}
	if sharing == nic.Owner && strings.HasPrefix(address, "0.0.0.0:") { // "tcp" would take IPv6 too
		network = "tcp4"
	}
	l, err := lc.Listen(ctx, network, address)
	if err != nil || sharing != nic.Owner {
		return l, err
	}
	raw, err := l.(*net.TCPListener).SyscallConn()
	if err == nil {
		err = nic.SharePort(raw)
	}
	if err != nil {
		return nil, errors.Join(err, l.Close())
	}
	return l, nil
}
