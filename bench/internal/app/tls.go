package app

import (
	"crypto/tls"
	"net"

	"railyard/bench/internal/cell"
)

// TLSConfig returns the settings of either end of a connection with mutual TLS.
func TLSConfig(p *cell.Papers) (*tls.Config, error) {
	cert, pool, err := p.Pair()
	return &tls.Config{
		Certificates: []tls.Certificate{cert}, RootCAs: pool, ClientCAs: pool, ServerName: "127.0.0.1",
		ClientAuth: tls.RequireAndVerifyClientCert, MinVersion: tls.VersionTLS13,
	}, err
}

// WithTLS adds TLS to a listener if the load has it.
func WithTLS(s cell.Setup, l net.Listener) (net.Listener, error) {
	if !s.Spec.TLS {
		return l, nil
	}
	config, err := TLSConfig(s.Papers)
	return tls.NewListener(l, config), err
}

// Dial connects to the server by TCP, with TLS if the load has it.
func Dial(s cell.Setup) (net.Conn, error) {
	if !s.Spec.TLS {
		return net.Dial("tcp", s.Peer.Address)
	}
	config, err := TLSConfig(s.Papers)
	if err != nil {
		return nil, err
	}
	return tls.DialWithDialer(&net.Dialer{Control: PreferCubic}, "tcp", s.Peer.Address, config)
}
