package actors

import (
	"crypto/tls"
	"errors"
	"fmt"

	"go.uber.org/zap"

	"railyard/actors/internal/certificates"
)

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
