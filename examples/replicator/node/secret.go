package node

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"

	"go.uber.org/zap"

	"railyard/internal/base/textfile"
)

// secrets returns the key that the node dials with, and a second one that it accepts.
func (cfg *Config) secrets() (secret, accepted []byte, err error) {
	if cfg.SecretFile == "" {
		if cfg.AcceptSecretFile != "" {
			return nil, nil, errors.New("accept-secret-file needs secret-file")
		}
		return nil, nil, nil
	}
	secret, raw, err := readSecret(cfg.SecretFile)
	switch {
	case err != nil:
	case cfg.AcceptSecretFile != "":
		accepted, _, err = readSecret(cfg.AcceptSecretFile)
	case !bytes.Equal(raw, secret):
		accepted = raw // v0.1.0 counts a byte order mark as part of the key
	}
	return secret, accepted, err
}

// readSecret returns the key that actors.SecretFile would, and the one that v0.1.0 took from the same file. It reads the file only once,
// because that may be a pipe.
func readSecret(path string) (decoded, raw []byte, err error) {
	b, err := os.ReadFile(path)
	if err != nil {
		return nil, nil, fmt.Errorf("reading the secret: %w", err)
	}
	text := strings.TrimSpace(textfile.Decode(b))
	if text == "" {
		return nil, nil, fmt.Errorf("the secret file %s is empty: put the same random key in it on every node", path)
	}
	return []byte(text), bytes.TrimSpace(b), nil
}

// warnOpen logs each address beyond loopback that takes unauthenticated peers or clients.
func (n *Node) warnOpen(p parsed) {
	for _, address := range p.listen {
		if len(p.secret) == 0 && !isLoopback(address) {
			n.log.Warn("no secret: any host that reaches this rail can read and overwrite the volume; set --secret-file on all nodes",
				zap.String("rail", address))
		}
	}
	for _, address := range n.cfg.NBD {
		if (!n.cfg.RequireTLS || n.cfg.TLSClients == "") && !strings.HasPrefix(address, "unix:") && !isLoopback(address) {
			n.log.Warn("NBD clients are not authenticated, and the secret does not cover them; set --require-tls and --tls-clients",
				zap.String("nbd", address))
		}
	}
}

func isLoopback(address string) bool {
	host, _, _ := net.SplitHostPort(address)
	return host == "localhost" || net.ParseIP(host).IsLoopback()
}
