package app

import (
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// PreferCubic sets the congestion control that is faster between processes of one host, as rails do.
func PreferCubic(_, _ string, c syscall.RawConn) error {
	var err error
	outer := c.Control(func(fd uintptr) {
		var name string
		if name, err = unix.GetsockoptString(int(fd), unix.IPPROTO_TCP, unix.TCP_CONGESTION); err == nil && strings.HasPrefix(name, "bbr") {
			err = unix.SetsockoptString(int(fd), unix.IPPROTO_TCP, unix.TCP_CONGESTION, "cubic")
		}
	})
	if outer != nil {
		return outer
	}
	return err
}
