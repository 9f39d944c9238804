package actors

import (
	"net"
	"net/netip"
	"strconv"
	"strings"

	"railyard/internal/base/cause"
	"railyard/rail"
)

// inProcess is railtest.KindPipe, whose addresses are only names in a test's memory.
const inProcess = "pipe"

// requiresTLS reports whether the node refuses rails that are not encrypted.
func (c *Config) requiresTLS() bool { return c.TLS != nil && !c.Insecure }

func (c *Config) checkTLS() error {
	switch {
	case c.RequireTLS && c.TLS == nil:
		return cause.New("Config.RequireTLS is set, but Config.TLS is nil", ErrConfig)
	case c.RequireTLS && c.Insecure:
		return cause.New("Config.RequireTLS and Config.Insecure are both set: remove one", ErrConfig)
	}
	return nil
}

// checkEncryptable refuses a rail that could never connect because the node requires TLS. what names the rail.
func (c *Config) checkEncryptable(what string, kind rail.Kind) error {
	if securable, ok := kind.(rail.SecurableKind); !c.requiresTLS() || ok && securable.Secures() {
		return nil
	}
	if c.RequireTLS {
		return refused("RequireTLS", true, what+" cannot be encrypted (remove it)")
	}
	return refused("TLS", "set", what+" cannot be encrypted (remove it, or set Config.Secret and Config.Insecure to allow plaintext)")
}

// checkCredentials refuses a node that any host could join.
func (c *Config) checkCredentials() error {
	if len(c.Secret) > 0 || c.TLS != nil || c.Insecure {
		return nil
	}
	where := c.exposure()
	if where == "" {
		return nil
	}
	return cause.Mark(refused("Secret", "empty", "any host could join this node at "+where+
		` (give all nodes the same Config.Secret, such as the output of "openssl rand -hex 32", or Config.TLS; `+
		"or set Config.Insecure if you trust the whole network)"), cause.ErrOpen)
}

// exposure names a place at which other hosts could ever reach the node, also through a proxy, or returns "".
func (c *Config) exposure() string {
	if len(c.Rails) == 0 || c.RDMA.Discover {
		return "this host's NICs"
	}
	for _, b := range c.Rails {
		if b.Kind == inProcess {
			continue
		}
		if b.Kind == rail.KindVerbs || b.Follows() {
			return b.String()
		}
		for _, address := range []string{b.Address, b.Advertise, c.Advertise} {
			if beyondLoopback(address) {
				return address
			}
		}
	}
	return ""
}

// beyondLoopback reports whether an address is one on a network. That of a custom transport may be a mere name or path instead.
func beyondLoopback(address string) bool {
	host, port, noPort := net.SplitHostPort(address)
	if noPort != nil {
		host = address
		if i := strings.LastIndexByte(address, ':'); i > strings.IndexByte(address, '/') && strings.Contains(address, "/") {
			host = address[:i] // "fd00::/48:7400"
		}
		host = strings.Trim(host, "[]")
	}
	if subnet, err := netip.ParsePrefix(host); err == nil {
		return !subnet.Masked().Addr().IsLoopback()
	}
	if ip, err := netip.ParseAddr(host); err == nil {
		return !ip.IsLoopback()
	}
	_, noNumber := strconv.ParseUint(port, 10, 16) // as in "shm:"
	return noNumber == nil && !strings.EqualFold(host, "localhost")
}
