package node

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"railyard/actors"
)

// minSecret is the length that actors.Start requires beyond loopback.
const minSecret = 16

// secrets returns the key that the node dials with, and a second one that it accepts.
func (cfg *Config) secrets() (secret, accepted []byte, err error) {
	if cfg.SecretFile == "" && cfg.AcceptSecretFile != "" && !cfg.Insecure {
		return nil, nil, errors.New("accept-secret-file needs secret-file, or --insecure while an open volume gets its first secret")
	}
	if cfg.SecretFile != "" {
		if secret, err = actors.SecretFile(cfg.SecretFile); err != nil {
			return nil, nil, fmt.Errorf("secret-file: %w", err)
		}
	}
	if cfg.AcceptSecretFile != "" {
		if accepted, err = actors.SecretFile(cfg.AcceptSecretFile); err != nil {
			return nil, nil, fmt.Errorf("accept-secret-file: %w", err)
		}
	}
	return secret, accepted, nil
}

// checkCredentials refuses an address at which any host could reach the volume, unless the settings ask for that.
func (cfg *Config) checkCredentials(rails []string, secret []byte) error {
	if cfg.Insecure {
		return nil
	}
	if i := slices.IndexFunc(rails, beyondLoopback); i >= 0 && cfg.SecretFile == "" {
		return fmt.Errorf("secret-file is not set, so any host could read and overwrite the volume at the rail %s: "+
			"give all nodes the same secret (openssl rand -hex 32), or pass --insecure if you trust the whole network", rails[i])
	}
	if i := slices.IndexFunc(rails, beyondLoopback); i >= 0 && len(secret) < minSecret {
		return fmt.Errorf("secret-file has fewer than %d bytes, so any host could guess it at the rail %s: "+
			"rotate to a longer secret (openssl rand -hex 32) with accept-secret-file", minSecret, rails[i])
	}
	if i := slices.IndexFunc(cfg.NBD, beyondLoopback); i >= 0 && cfg.TLSClients == "" && !cfg.waivesTLS() {
		return fmt.Errorf("tls-clients is not set, so any host could read and overwrite the volume over NBD at %s: "+
			`set tls-cert, tls-key and tls-clients, or "require-tls: false" if you trust the whole network`, cfg.NBD[i])
	}
	return nil
}

// waivesTLS reports whether the settings ask to admit NBD clients without TLS everywhere.
func (cfg *Config) waivesTLS() bool { return cfg.statesRequireTLS && !cfg.RequireTLS }

// requiresTLS reports whether the NBD clients at an address must use TLS.
func (cfg *Config) requiresTLS(address string) bool {
	return cfg.RequireTLS || cfg.TLSClients != "" && beyondLoopback(address) && !cfg.waivesTLS()
}

// beyondLoopback reports whether other hosts can reach the address of a rail, or of NBD.
func beyondLoopback(address string) bool {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		host = address // a rail needs no port
	}
	return !strings.HasPrefix(address, "unix:") && !strings.EqualFold(host, "localhost") && !net.ParseIP(host).IsLoopback()
}
