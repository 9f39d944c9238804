package actors

import (
	"bytes"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"

	"go.uber.org/zap"

	"railyard/actors/internal/certificates"
	"railyard/internal/base/cause"
	"railyard/internal/base/textfile"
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

// minSecret is the length of the shortest Secret beyond loopback. One recorded handshake lets anybody test guesses at full speed.
const minSecret = 16

// checkCredentials refuses a node that any host could join.
func (c *Config) checkCredentials() error {
	if len(c.AcceptSecret) > 0 && len(c.Secret) == 0 && c.TLS == nil && !c.Insecure {
		return cause.New("Config.AcceptSecret is set and Config.Secret is empty: set Secret to the key that this node dials with, "+
			"or Insecure while an open cluster gets its first secret", ErrConfig)
	}
	where := c.exposure()
	switch {
	case where == "", c.Insecure && c.TLS == nil: // beside TLS, Insecure leaves it to the secret to keep strangers out
		return nil
	case len(c.Secret) >= minSecret && len(bytes.TrimSpace(c.Secret)) > 0, len(c.Secret) == 0 && c.TLS != nil:
		return nil
	case len(c.Secret) > 0:
		return refused("Secret", "too short", fmt.Sprintf("any host could guess it and join this node at %s (use at least %d bytes, "+
			`such as the output of "openssl rand -hex 32"; `+
			"a running cluster first adds it as Config.AcceptSecret on v0.13.0, and then swaps the two)", where, minSecret))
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

// SecretFile returns a value for [Config.Secret] or [Config.AcceptSecret] from a file, which it reads as the CLI's --secret-file does.
// It removes a byte order mark and the surrounding white space, and converts UTF-16 with such a mark to UTF-8. So the secret does not
// depend on the editor that saved the file. The file may be a pipe.
//
// It fails if nothing is left, or if the file is larger than 16 MiB. Its other errors are those of [os.ReadFile].
func SecretFile(path string) ([]byte, error) {
	text, err := textfile.Read(path)
	if err != nil {
		return nil, err
	}
	secret := strings.TrimSpace(textfile.Decode(text))
	if secret == "" {
		return nil, fmt.Errorf("the secret file %q is empty", path)
	}
	return []byte(secret), nil
}

// TLSPaths names a node's PEM files.
type TLSPaths struct {
	// Certificate holds the node's certificate, followed by any intermediates. Key holds its private key.
	Certificate, Key string
	// Authorities holds the CA certificates that verify peers.
	Authorities string
	// Logger, if set, gets the warnings about skipped blocks and failed reloads instead of the node's logger.
	Logger *zap.Logger
}

// ErrTLSFiles is wrapped by the errors of [TLSFiles].
var ErrTLSFiles = errors.New("invalid TLS files")

// TLSFiles returns a value for [Config.TLS] that reloads the files when they change. New connections see a change within a second;
// established ones are not affected. A damaged or unsupported PEM block is skipped with a warning, but a reload that finds new damage
// keeps the previous files. A pipe is read only once. Errors wrap [ErrTLSFiles].
//
// A VerifyPeerCertificate or VerifyConnection that you set in the result only restricts: a node calls it with the verified chains after it
// has checked the CA, for the peers that it dials and for those that dial it.
func TLSFiles(paths TLSPaths) (*tls.Config, error) {
	cfg, err := certificates.Load(certificates.Paths(paths))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrTLSFiles, err)
	}
	return cfg, nil
}

// monitorCertificates starts to watch the node's certificates, if it has any.
func (n *Node) monitorCertificates() {
	if n.cfg.TLS != nil {
		n.track(func() { n.certificates.Run(n.ctx) })
	}
}
