package main

import (
	"crypto/tls"
	"crypto/x509"

	"railyard/internal/support/certs"
)

const identityName = "lab.test"

// identity is a certificate that the nodes of a check share, in PEM.
type identity struct{ Authority, Certificate, Key []byte }

func newIdentity() *identity {
	authority := must(certs.New("lab"))
	leaf := must(authority.Issue(certs.Request{Names: []string{identityName}}))
	return &identity{authority.PEM(), leaf.CertPEM, leaf.Key}
}

func (i *identity) config() *tls.Config {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(i.Authority)
	own := must(tls.X509KeyPair(i.Certificate, i.Key))
	return &tls.Config{RootCAs: roots, ServerName: identityName, Certificates: []tls.Certificate{own}}
}
