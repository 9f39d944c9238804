package node

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"railyard/actors"
)

const (
	// certificateCheck is how often the TLS files are checked.
	certificateCheck = time.Second
	// certificateHang is how long a check may take before the log says so.
	certificateHang = 3 * time.Second
)

// clientTLS is the NBD server's TLS configuration. Handshakes use what refresh has last found, because a file system may hang.
type clientTLS struct {
	files  *tls.Config // from actors.TLSFiles
	verify bool        // clients need a certificate
	latest atomic.Pointer[tls.Config]
}

// loadClientTLS returns nil if the node offers no TLS.
func (cfg *Config) loadClientTLS() (*clientTLS, error) {
	if cfg.TLSCert == "" {
		if cfg.TLSKey != "" || cfg.TLSClients != "" || cfg.RequireTLS {
			return nil, errors.New("TLS for clients needs a certificate: tls-cert and tls-key")
		}
		return nil, nil //nolint:nilnil // there is none, and that is right
	}
	if cfg.TLSKey == "" {
		return nil, errors.New("tls-cert needs tls-key")
	}
	// TLSFiles insists on a CA file. Without tls-clients the certificate stands in, and verifies nobody.
	authorities := cmp.Or(cfg.TLSClients, cfg.TLSCert)
	files, err := actors.TLSFiles(actors.TLSPaths{Certificate: cfg.TLSCert, Key: cfg.TLSKey, Authorities: authorities, Logger: cfg.Logger})
	if err != nil {
		return nil, fmt.Errorf("loading tls-cert, tls-key and tls-clients: %w", err)
	}
	c := &clientTLS{files: files, verify: cfg.TLSClients != ""}
	return c, c.refresh()
}

// refresh reloads the files if they have changed.
func (c *clientTLS) refresh() error {
	current, err := c.files.GetConfigForClient(new(tls.ClientHelloInfo))
	if err != nil {
		return err
	}
	// Unlike nodes, NBD clients may use TLS 1.2, and need not have a certificate.
	t := &tls.Config{MinVersion: tls.VersionTLS12, Certificates: current.Certificates}
	if c.verify {
		t.ClientCAs = current.ClientCAs
		t.ClientAuth = tls.RequireAndVerifyClientCert
	}
	c.latest.Store(t)
	return nil
}

// forServer returns the configuration of the NBD server, or nil if c is nil.
func (c *clientTLS) forServer() *tls.Config {
	if c == nil {
		return nil
	}
	latest := func(*tls.ClientHelloInfo) (*tls.Config, error) { return c.latest.Load(), nil }
	return &tls.Config{MinVersion: tls.VersionTLS12, GetConfigForClient: latest}
}

func (c *clientTLS) leaf() *x509.Certificate { return c.latest.Load().Certificates[0].Leaf }

// watch follows the files until ctx ends. It may hang in their file system, so nothing may wait for it.
func (c *clientTLS) watch(ctx context.Context, log *zap.Logger) {
	for known := c.leaf(); ; {
		select {
		case <-time.After(certificateCheck):
		case <-ctx.Done():
			return
		}
		hang := time.AfterFunc(certificateHang, func() { log.Warn("the TLS files do not respond; keeping the previous ones") })
		err := c.refresh()
		hang.Stop()
		if err != nil {
			log.Warn("cannot reload TLS files; keeping the previous ones", zap.Error(err))
		}
		if leaf := c.leaf(); !leaf.Equal(known) {
			known = leaf
			log.Info("reloaded the TLS certificate", zap.Stringer("subject", leaf.Subject), zap.Time("expires", leaf.NotAfter))
		}
	}
}
