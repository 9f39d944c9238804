package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"runtime"
	"syscall"
	"time"

	"railyard/examples/replicator/internal/clients"
	"railyard/examples/replicator/member"
)

// clientTimeout is how long a TCP client's host may be silent under Config.Exclusive before it loses its connection.
const clientTimeout = 10 * time.Second

// Client is an NBD connection to any node of the volume.
type Client struct {
	ID      string // for `replicator evict`
	Node    string
	Address string
	Since   time.Time
	Wrote   bool
	Barred  bool // its writes fail, because it was evicted or another client was writing
}

func (n *Node) listClients() (list []Client) {
	for _, c := range n.clients.List() {
		list = append(list, Client{c.ID(), c.Node, c.Address, c.Since, c.Wrote, c.Barred})
	}
	return list
}

func (n *Node) evict(ctx context.Context, id string) error {
	err := n.clients.Evict(ctx, id)
	if errors.Is(err, clients.ErrUnknown) {
		return fmt.Errorf("%w: %w", member.ErrRefused, err)
	}
	return err
}

func clientAddress(c net.Conn) string {
	if a := c.LocalAddr(); a != nil && a.Network() == "unix" {
		return "unix:" + a.String() // the client's end has no name
	}
	return fmt.Sprint(c.RemoteAddr())
}

// detectDeadClient has the kernel end a TCP connection soon after the client's host has died, so that another client may write.
func detectDeadClient(c net.Conn) error {
	tcp, ok := c.(*net.TCPConn)
	if !ok {
		return nil
	}
	keepAlive := net.KeepAliveConfig{Enable: true, Idle: time.Second, Interval: time.Second, Count: int(clientTimeout / time.Second)}
	if err := tcp.SetKeepAliveConfig(keepAlive); err != nil || runtime.GOOS != "linux" {
		return err
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return err
	}
	const userTimeout = 18 // TCP_USER_TIMEOUT; no keepalive probes are sent while a reply is unacknowledged
	var setErr error
	err = raw.Control(func(fd uintptr) {
		setErr = syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, userTimeout, int(clientTimeout.Milliseconds()))
	})
	return errors.Join(err, setErr)
}
