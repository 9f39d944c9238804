package shm

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"

	"railyard/internal/base/cause"
	"railyard/rail"
)

const (
	// scheme begins every address. An address that is only this, like port 0, asks Listen for a new one.
	scheme = Name + ":"
	// socketPrefix begins the names of the abstract sockets, so that a peer's address cannot lead to another program's.
	socketPrefix = "@railyard-"
)

// Binding returns the binding for actors.Config.Rails. List it after a TCP binding, because the first one names the node.
//
// Its plane identifies this boot of the kernel and the network namespace, so only nodes that can reach each other's sockets pair theirs.
// It fails without /proc, and on other systems than Linux.
func Binding() (rail.Binding, error) {
	boot, errBoot := os.ReadFile("/proc/sys/kernel/random/boot_id")
	namespace, errNamespace := os.Readlink("/proc/self/ns/net")
	if err := errors.Join(errBoot, errNamespace); err != nil {
		return rail.Binding{}, fmt.Errorf("shm: cannot identify this host: %w", err)
	}
	host := sha256.Sum256(append(boot, namespace...))
	return rail.Binding{Kind: Name, Address: scheme, Plane: fmt.Sprintf("%s-%x", Name, host[:8])}, nil
}

// newAddress returns an address that no other process can guess and take first.
func newAddress() string { return scheme + strings.ToLower(rand.Text()[:16]) }

func socketOf(address string) *net.UnixAddr {
	return &net.UnixAddr{Net: "unix", Name: socketPrefix + address}
}

func addressOf(socket net.Addr) string { return strings.TrimPrefix(socket.String(), socketPrefix) }

// Dial implements rail.Kind. The connection gets a local address of its own.
func (*Kind) Dial(ctx context.Context, _, remote string) (rail.Conn, error) {
	dialer := net.Dialer{LocalAddr: socketOf(newAddress())}
	socket, err := dialer.DialContext(ctx, "unix", socketOf(remote).Name)
	if err != nil {
		return nil, cause.During("cannot reach "+remote, cause.Brief(err))
	}
	return newConn(socket.(*net.UnixConn))
}

// Listen implements rail.Kind.
func (*Kind) Listen(_ context.Context, b rail.Binding) (rail.Listener, error) {
	address := b.Address
	if address == scheme {
		address = newAddress()
	}
	socket, err := net.ListenUnix("unix", socketOf(address))
	if err != nil {
		return nil, fmt.Errorf("shm: cannot listen at %q: %w", address, err)
	}
	return listener{socket}, nil
}

type listener struct{ socket *net.UnixListener }

// Accept implements rail.Listener.
func (l listener) Accept() (rail.Conn, error) {
	socket, err := l.socket.AcceptUnix()
	if err != nil {
		return nil, fmt.Errorf("shm: accept at %s: %w", l.Addr(), err)
	}
	return newConn(socket)
}

// Addr implements rail.Listener.
func (l listener) Addr() string { return addressOf(l.socket.Addr()) }

// Close implements rail.Listener.
func (l listener) Close() error { return l.socket.Close() }
