package actors

import (
	"net"
	"net/netip"
	"slices"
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
	where := "this host's NICs"
	if i := slices.IndexFunc(c.Rails, beyondLoopback); i >= 0 {
		where = c.Rails[i].String()
	} else if len(c.Rails) > 0 && !c.RDMA.Discover {
		return nil
	}
	return refused("Secret", "empty", "any host could join this node at "+where+" (give all nodes the same Config.Secret, such as the "+
		`output of "openssl rand -hex 32", or Config.TLS; or set Config.Insecure if you trust the whole network)`)
}

// beyondLoopback reports whether a binding can ever listen where other hosts reach it.
func beyondLoopback(b rail.Binding) bool {
	if b.Kind == rail.KindVerbs || b.Follows() {
		return true
	}
	host, _, err := net.SplitHostPort(b.Address)
	if err != nil { // a custom transport's name or path, unless it is an IP address
		ip, err := netip.ParseAddr(b.Address)
		return b.Kind == rail.KindTCP || err == nil && !ip.IsLoopback()
	}
	if subnet, err := netip.ParsePrefix(host); err == nil {
		return !subnet.Masked().Addr().IsLoopback()
	}
	ip, _ := netip.ParseAddr(host)
	return b.Kind != inProcess && !ip.IsLoopback() && !strings.EqualFold(host, "localhost")
}
