package tcp

import (
	"errors"
	"fmt"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"
)

// classes holds the traffic class of each listening address, so that connections dialed from that address are marked too.
type classes struct {
	mu        sync.Mutex
	byAddress *map[string]uint8 // a pointer keeps the exported Kind comparable
}

func (c *classes) set(address string, class uint8) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byAddress == nil {
		c.byAddress = &map[string]uint8{}
	}
	if class == 0 {
		delete(*c.byAddress, address)
		return
	}
	(*c.byAddress)[address] = class
}

func (c *classes) get(address string) uint8 {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byAddress == nil {
		return 0
	}
	return (*c.byAddress)[address]
}

type controlFunc = func(network, address string, raw syscall.RawConn) error

// withClass extends control to set the socket's traffic class. Accepted sockets inherit it.
func withClass(control controlFunc, class uint8) controlFunc {
	if class == 0 {
		return control
	}
	return func(network, address string, raw syscall.RawConn) error {
		level, option := unix.IPPROTO_IP, unix.IP_TOS
		if network == "tcp6" {
			level, option = unix.IPPROTO_IPV6, unix.IPV6_TCLASS
		}
		var refused error
		err := raw.Control(func(fd uintptr) { refused = unix.SetsockoptInt(int(fd), level, option, int(class)) })
		if err = errors.Join(err, refused); err != nil {
			return fmt.Errorf("set DSCP %d: %w", class>>2, err)
		}
		return control(network, address, raw)
	}
}
