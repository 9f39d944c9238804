// Package control is the protocol between the replicator's commands and a running node, over Unix sockets in the node's data directory.
package control

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"syscall"

	"railyard/examples/replicator/internal/nbd"
)

// The sockets. Only the node's user can open them.
const (
	Socket     = "control.sock" // HTTP
	DataSocket = "import.sock"  // NBD without TLS
)

// address returns a path to a socket in dir that fits into a socket address. It is valid while dir is open.
func address(dir *os.File, name string) string {
	if path := filepath.Join(dir.Name(), name); len(path) < len(syscall.RawSockaddrUnix{}.Path) {
		return path
	}
	return fmt.Sprintf("/proc/self/fd/%d/%s", dir.Fd(), name)
}

// Listen creates a socket in a directory whose path may have any length.
func Listen(ctx context.Context, data, name string) (net.Listener, error) {
	dir, err := os.Open(data)
	if err != nil {
		return nil, err
	}
	l, err := nbd.Listen(ctx, "unix:"+address(dir, name))
	if err != nil {
		_ = dir.Close()
		return nil, err
	}
	return listener{l, dir}, nil
}

type listener struct {
	net.Listener
	dir *os.File
}

func (l listener) Close() error {
	defer l.dir.Close() // after the socket has been unlinked through it
	return l.Listener.Close()
}

// Dial connects to a socket made by Listen.
func Dial(ctx context.Context, data, name string) (net.Conn, error) {
	dir, err := os.Open(data)
	if err != nil {
		return nil, err
	}
	defer dir.Close()
	return new(net.Dialer).DialContext(ctx, "unix", address(dir, name))
}

// Do sends an HTTP request to the node that owns a data directory.
func Do(ctx context.Context, data, method, path string, body io.Reader) (*http.Response, error) {
	q, err := http.NewRequestWithContext(ctx, method, "http://node"+path, body)
	if err != nil {
		return nil, err
	}
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		if method == http.MethodGet {
			return dialEither(ctx, data)
		}
		return Dial(ctx, data, Socket)
	}
	return (&http.Transport{DialContext: dial, DisableKeepAlives: true}).RoundTrip(q)
}
