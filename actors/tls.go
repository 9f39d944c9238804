package actors

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"go.uber.org/zap"
)

// TLSPaths names a node's PEM files.
type TLSPaths struct {
	// Certificate holds the node's certificate, followed by any intermediates. Key holds its private key.
	Certificate, Key string
	// Authorities holds the CA certificates that verify peers.
	Authorities string
	// Logger, if set, gets a warning when a reload fails. The previous files then stay in use.
	Logger *zap.Logger
}

// ErrTLSFiles is wrapped by the errors of [TLSFiles].
var ErrTLSFiles = errors.New("actors: invalid TLS files")

// tlsLookEvery is how often files are looked at, at most.
const tlsLookEvery = time.Second

// TLSFiles returns a value for [Config.TLS] that reloads the files when they change. New connections see a change within a second;
// established ones are not affected. Errors wrap [ErrTLSFiles].
func TLSFiles(paths TLSPaths) (*tls.Config, error) {
	if paths.Logger == nil {
		paths.Logger = zap.NewNop()
	}
	f := &tlsFiles{paths: paths}
	now, err := f.load()
	if err != nil {
		return nil, err
	}
	f.now, f.looked = now, time.Now()
	f.seen, _ = f.look()
	return &tls.Config{
		MinVersion: tls.VersionTLS13,
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			return f.current().pair, nil
		},
		GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
			now := f.current()
			return &tls.Config{
				MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{*now.pair},
				ClientCAs: now.trusted, ClientAuth: tls.RequireAndVerifyClientCert,
			}, nil
		},
		// A dialer's authorities cannot change inside a tls.Config: so the check that crypto/tls leaves out here is
		// done by trust, with those in force.
		InsecureSkipVerify: true,
		VerifyConnection:   f.trust,
	}, nil
}

// tlsFiles is what is in force of the files.
type tlsFiles struct {
	paths TLSPaths

	mu sync.Mutex
	// Owner of the rest: mu.
	now    *tlsMaterial
	seen   [3]tlsStamp
	looked time.Time
}

type tlsMaterial struct {
	pair    *tls.Certificate
	trusted *x509.CertPool
}

// tlsStamp changes with a file.
type tlsStamp struct {
	size    int64
	changed time.Time
}

// current looks at the files, unless it did so a moment ago.
func (f *tlsFiles) current() *tlsMaterial {
	f.mu.Lock()
	defer f.mu.Unlock()
	if time.Since(f.looked) < tlsLookEvery {
		return f.now
	}
	f.looked = time.Now()
	seen, err := f.look()
	if err == nil && seen == f.seen {
		return f.now
	}
	fresh, failed := f.load()
	if err == nil {
		err = failed
	}
	if err != nil { // perhaps half of them are written: they are looked at again
		f.paths.Logger.Warn("cannot reload TLS files; keeping the previous ones", zap.Error(err))
		return f.now
	}
	f.now, f.seen = fresh, seen
	return f.now
}

func (f *tlsFiles) look() (seen [3]tlsStamp, err error) {
	for i, name := range []string{f.paths.Certificate, f.paths.Key, f.paths.Authorities} {
		info, err := os.Stat(name)
		if err != nil {
			return seen, fmt.Errorf("%w: %w", ErrTLSFiles, err)
		}
		seen[i] = tlsStamp{info.Size(), info.ModTime()}
	}
	return seen, nil
}

func (f *tlsFiles) load() (*tlsMaterial, error) {
	pair, err := tls.LoadX509KeyPair(f.paths.Certificate, f.paths.Key)
	if err != nil {
		return nil, fmt.Errorf("%w: %s with %s: %w", ErrTLSFiles, f.paths.Certificate, f.paths.Key, err)
	}
	text, err := os.ReadFile(f.paths.Authorities)
	if err != nil {
		return nil, fmt.Errorf("%w: CA file: %w", ErrTLSFiles, err)
	}
	trusted := x509.NewCertPool()
	if !trusted.AppendCertsFromPEM(text) {
		return nil, fmt.Errorf("%w: no PEM certificate in %s", ErrTLSFiles, f.paths.Authorities)
	}
	return &tlsMaterial{pair: &pair, trusted: trusted}, nil
}

// trust is a dialer's check of its peer: a chain to an authority in force, for serving. The name
// is the endpoint's to check.
func (f *tlsFiles) trust(state tls.ConnectionState) error {
	if len(state.PeerCertificates) == 0 {
		return errors.New("actors: peer presented no certificate")
	}
	between := x509.NewCertPool()
	for _, c := range state.PeerCertificates[1:] {
		between.AddCert(c)
	}
	_, err := state.PeerCertificates[0].Verify(x509.VerifyOptions{
		Roots: f.current().trusted, Intermediates: between,
		KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	})
	return err
}
