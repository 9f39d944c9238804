package node

import (
	"errors"
	"net"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const maxBackoff = 3 * time.Second

// inspect returns errors.ErrUnsupported for a connection that is no socket.
func inspect(c net.Conn) (s socketState, err error) {
	switch c := c.(type) {
	case *net.TCPConn:
		err = onSocket(c, func(fd int) error {
			info, err := unix.GetsockoptTCPInfo(fd, unix.IPPROTO_TCP, unix.TCP_INFO)
			if err == nil {
				quiet := time.Duration(min(info.Last_ack_recv, info.Last_data_recv)) * time.Millisecond
				s = socketState{info.State == unix.BPF_TCP_ESTABLISHED, quiet, int(max(info.Probes, info.Retransmits))}
			}
			return err
		})
	case *net.UnixConn:
		err = onSocket(c, func(fd int) error {
			for {
				closed, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLRDHUP}}, 0)
				if !errors.Is(err, unix.EINTR) {
					s.open = closed == 0
					return err
				}
			}
		})
	default:
		err = errors.ErrUnsupported
	}
	return s, err
}

// inspectSends returns errors.ErrUnsupported for a connection that is no socket.
func inspectSends(c net.Conn) (s sendState, err error) {
	switch c := c.(type) {
	case *net.TCPConn:
		err = onSocket(c, func(fd int) error {
			// In this order, an acknowledgment in between makes written too small, never so large that it cannot be reached.
			info, err := unix.GetsockoptTCPInfo(fd, unix.IPPROTO_TCP, unix.TCP_INFO)
			if err != nil {
				return err
			}
			queued, err := unix.IoctlGetInt(fd, unix.SIOCOUTQ)
			s = sendState{info.Bytes_acked + uint64(queued), info.Bytes_acked}
			return err
		})
	case *net.UnixConn:
	default:
		err = errors.ErrUnsupported
	}
	return s, err
}

// limitBackoff keeps the probes to a client that does not read at most maxBackoff apart. Before Linux 6.15 it is two minutes.
func limitBackoff(c *net.TCPConn) error {
	err := onSocket(c, func(fd int) error {
		return unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_RTO_MAX_MS, int(maxBackoff.Milliseconds()))
	})
	if errors.Is(err, unix.ENOPROTOOPT) {
		return nil
	}
	return err
}

func onSocket(c syscall.Conn, do func(fd int) error) error {
	raw, err := c.SyscallConn()
	if err != nil {
		return err
	}
	var inner error
	err = raw.Control(func(fd uintptr) { inner = do(int(fd)) })
	return errors.Join(err, inner)
}
