package handshake

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"

	"railyard/internal/protoactor/callback"
	"railyard/rail"
)

const (
	// alpnProtocol must be negotiated, so that a connection meant for another service on the same host cannot become a rail.
	alpnProtocol = "railyard/1"
	// exporterLabel names the keying material (RFC 8446, section 7.5) that binds a handshake's proofs to its TLS connection.
	exporterLabel = "EXPORTER-railyard-rail"
	exporterSize  = 32
	// tlsHandshakeRecord is the first byte that a TLS client sends. No frame kind has this value.
	tlsHandshakeRecord = 22
)

// tlsState is what a handshake needs to know of an established TLS connection.
type tlsState struct {
	exporter []byte
	peer     *x509.Certificate
}

// Harden returns a copy of a user's TLS configuration that requires TLS 1.3 and a certificate from both ends, and resumes no sessions.
// It returns nil for nil.
func Harden(cfg *tls.Config) (*tls.Config, error) {
	if cfg == nil {
		return nil, nil
	}
	c, err := harden(cfg)
	if err == nil && c.RootCAs == nil && !c.InsecureSkipVerify {
		return nil, errors.New("no RootCAs, so any certificate that this host trusts would admit a peer " +
			"(set RootCAs to your CA, or to x509.SystemCertPool() if that is intended)")
	}
	return c, err
}

// harden also serves the results of GetConfigForClient, which only accept connections and so need no RootCAs.
func harden(cfg *tls.Config) (*tls.Config, error) {
	switch {
	case cfg.MaxVersion != 0 && cfg.MaxVersion < tls.VersionTLS13:
		return nil, errors.New("MaxVersion is below the required TLS 1.3 (leave it 0)")
	case len(cfg.Certificates) == 0 && cfg.GetCertificate == nil && cfg.GetConfigForClient == nil:
		return nil, errors.New("no certificate (set Certificates or GetCertificate)")
	case cfg.InsecureSkipVerify && cfg.VerifyConnection == nil:
		return nil, errors.New("InsecureSkipVerify without VerifyConnection accepts any peer (set RootCAs or VerifyConnection)")
	}
	c := cfg.Clone()
	c.MinVersion, c.MaxVersion, c.NextProtos = tls.VersionTLS13, 0, []string{alpnProtocol}
	c.SessionTicketsDisabled, c.ClientSessionCache = true, nil
	c.DynamicRecordSizingDisabled = true // full-size records from the start, since rails carry bulk data
	// TLS 1.3 has no renegotiation, but crypto/tls exports no keying material if it is allowed.
	c.Renegotiation = tls.RenegotiateNever
	if c.ClientCAs == nil {
		c.ClientCAs = c.RootCAs
	}
	if c.ClientAuth != tls.RequireAnyClientCert || c.VerifyConnection == nil { // unless the user verifies clients in a callback
		c.ClientAuth = tls.RequireAndVerifyClientCert
	}
	if get := c.GetConfigForClient; get != nil {
		c.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			got, err := get(hello)
			if err != nil || got == nil {
				return nil, err
			}
			return hardenChosen(got, c.ClientCAs)
		}
	}
	return c, nil
}

// hardenChosen hardens a result of GetConfigForClient. If that names no CAs, the node's own apply, where crypto/tls would take the host's.
func hardenChosen(cfg *tls.Config, own *x509.CertPool) (*tls.Config, error) {
	c, err := harden(cfg)
	if err != nil || c.ClientCAs != nil || c.ClientAuth != tls.RequireAndVerifyClientCert {
		return c, err
	}
	if c.ClientCAs = own; own == nil && c.VerifyConnection == nil {
		return nil, errors.New("GetConfigForClient returned no ClientCAs, so any certificate that this host trusts would admit a peer")
	}
	return c, nil
}

// clientConfig returns a dialer's configuration. The peer's certificate must be valid for host, unless all nodes share a ServerName.
func clientConfig(shared *tls.Config, host string) *tls.Config {
	cfg := shared.Clone()
	if cfg.ServerName == "" {
		cfg.ServerName = host
	}
	userCheck := cfg.VerifyConnection
	cfg.VerifyConnection = func(state tls.ConnectionState) error { // checked here so that InsecureSkipVerify does not skip it
		if len(state.PeerCertificates) == 0 {
			return errors.New("peer presented no certificate")
		}
		if err := state.PeerCertificates[0].VerifyHostname(cfg.ServerName); err != nil {
			return err
		}
		if userCheck != nil {
			return userCheck(state)
		}
		return nil
	}
	return cfg
}

var errTLSPanicked = errors.New("a callback of Config.TLS has panicked")

// startTLS runs the TLS handshake on a connection.
func (n *Node) startTLS(conn rail.Securable, cfg *tls.Config, dialer bool) (*tlsState, error) {
	var state tls.ConnectionState
	err := errTLSPanicked
	_ = callback.Run(n.System, "Config.TLS", func() { state, err = conn.Secure(cfg, dialer) })
	if err != nil {
		linger(conn) // so that the peer gets our alert, and can log the reason
		return nil, err
	}
	if state.NegotiatedProtocol != alpnProtocol || len(state.PeerCertificates) == 0 {
		return nil, fmt.Errorf("the peer did not negotiate the ALPN protocol %s", alpnProtocol)
	}
	exporter, err := state.ExportKeyingMaterial(exporterLabel, nil, exporterSize)
	if err != nil {
		return nil, fmt.Errorf("exporting keying material: %w", err)
	}
	return &tlsState{exporter: exporter, peer: state.PeerCertificates[0]}, nil
}
