package certificates

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"slices"
	"sync"
	"time"
)

// source is what a TLS configuration uses at one moment.
type source struct {
	pairs []*tls.Certificate
	roots *x509.CertPool // nil if unknown
	// files is set if the configuration comes from Load. failure is then why the latest reload failed, and logsFailures whether
	// Paths.Logger has been told of that and of the skipped parts.
	files, logsFailures bool
	failure             string
	skipped             []skipped
}

// inspections maps each *tls.CertificateRequestInfo that inspect is passing to a callback to the *source that Load's callback fills in.
// A tls.Config has no field for such a link, and this one survives Clone.
var inspections sync.Map

// inspect returns the certificates that cfg would present now. It calls the application's callback, if there is one, outside a handshake.
func inspect(cfg *tls.Config) (s source, err error) {
	defer func() {
		if value := recover(); value != nil { // for example on the request's nil context
			err = fmt.Errorf("the certificate callback panicked outside a handshake: %v", value)
		}
	}()
	s.roots = cfg.RootCAs
	schemes := []tls.SignatureScheme{tls.ECDSAWithP256AndSHA256, tls.ECDSAWithP384AndSHA384, tls.ECDSAWithP521AndSHA512, tls.Ed25519,
		tls.PSSWithSHA256}
	var pair *tls.Certificate
	switch {
	case cfg.GetClientCertificate != nil:
		request := &tls.CertificateRequestInfo{Version: tls.VersionTLS13, SignatureSchemes: schemes}
		inspections.Store(request, &s)
		defer inspections.Delete(request)
		pair, err = cfg.GetClientCertificate(request)
	case cfg.GetCertificate != nil && len(cfg.Certificates) == 0:
		pair, err = cfg.GetCertificate(&tls.ClientHelloInfo{ServerName: cfg.ServerName, SignatureSchemes: schemes,
			SupportedVersions: []uint16{tls.VersionTLS13}})
	}
	if pair != nil {
		s.pairs = append(s.pairs, pair)
	}
	for i := range cfg.Certificates {
		s.pairs = append(s.pairs, &cfg.Certificates[i])
	}
	return s, err
}

// chainOf returns a certificate, followed by those that it depends on. It includes the root if roots has it. Other CAs in a bundle may
// expire without harm to this node.
func chainOf(pair *tls.Certificate, roots *x509.CertPool, now time.Time) []*x509.Certificate {
	var presented []*x509.Certificate
	for _, der := range pair.Certificate {
		c, err := x509.ParseCertificate(der)
		if err != nil { // every handshake reports this
			break
		}
		presented = append(presented, c)
	}
	if len(presented) == 0 || roots == nil {
		return presented
	}
	leaf := presented[0]
	for _, at := range []time.Time{now, leaf.NotAfter, leaf.NotBefore} { // if something has expired, a time at which the chain was valid
		chains, err := leaf.Verify(x509.VerifyOptions{Roots: roots, Intermediates: poolOf(presented[1:]), CurrentTime: at,
			KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny}})
		if err == nil {
			return slices.MaxFunc(chains, func(a, b []*x509.Certificate) int { return issuersExpire(a).Compare(issuersExpire(b)) })
		}
	}
	return presented
}

// issuersExpire returns when the first issuer in a chain expires.
func issuersExpire(chain []*x509.Certificate) time.Time {
	first := chain[len(chain)-1].NotAfter
	for _, c := range chain[1:] {
		if c.NotAfter.Before(first) {
			first = c.NotAfter
		}
	}
	return first
}
