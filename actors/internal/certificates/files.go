package certificates

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"go.uber.org/zap"
)

// checkInterval is how often the files are checked for changes, at most.
const checkInterval = time.Second

const reloadFailed = "cannot reload TLS files; keeping the previous ones"

// Paths names the PEM files. The fields are those of actors.TLSPaths.
type Paths struct {
	Certificate, Key string
	Authorities      string
	Logger           *zap.Logger
}

// Load returns a configuration that reloads the files when they change.
func Load(paths Paths) (*tls.Config, error) {
	f := &files{paths: paths, checked: time.Now()}
	if err := f.reload(); err != nil {
		return nil, err
	}
	return &tls.Config{
		MinVersion:           tls.VersionTLS13,
		GetClientCertificate: f.clientCertificate,
		GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
			now := f.current()
			return &tls.Config{
				MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{*now.pair},
				ClientCAs: now.roots, ClientAuth: tls.RequireAndVerifyClientCert,
			}, nil
		},
		// A dialer's RootCAs cannot change, so verifyServer does the check that this turns off, with the current CAs.
		InsecureSkipVerify: true,
		VerifyConnection:   f.verifyServer,
		UnwrapSession:      f.unwrapSession,
	}, nil
}

// files holds the last valid content of the files.
type files struct {
	paths Paths

	mu      sync.Mutex // guards the rest
	content content
	sources map[string]file // by path: what content came from
	checked time.Time
}

type content struct {
	pair    *tls.Certificate
	roots   *x509.CertPool
	skipped []skipped
	// failure is why the files on disk are not the ones in use, or empty.
	failure string
}

// current reloads the files if they have changed, unless it has just checked.
func (f *files) current() content {
	f.mu.Lock()
	defer f.mu.Unlock()
	if time.Since(f.checked) < checkInterval {
		return f.content
	}
	f.checked = time.Now()
	previous := f.content.failure
	f.content.failure = ""
	if err := f.reload(); err != nil {
		f.content.failure = err.Error()
		if f.paths.Logger != nil && f.content.failure != previous {
			f.paths.Logger.Warn(reloadFailed, zap.Error(err))
		}
	}
	return f.content
}

// reload reads the files, and parses them if their text has changed. A renewal may keep a file's size, time and inode.
func (f *files) reload() error {
	sources := make(map[string]file)
	for i, path := range []string{f.paths.Certificate, f.paths.Key, f.paths.Authorities} {
		if _, done := sources[path]; done {
			continue
		}
		source, err := f.sources[path].reread(path)
		if err != nil {
			return fmt.Errorf("%s file: %w", [...]string{"certificate", "key", "CA"}[i], err)
		}
		sources[path] = source
	}
	if maps.EqualFunc(sources, f.sources, file.sameText) {
		f.sources = sources
		return nil
	}
	next, err := parse(f.paths, sources)
	if err != nil {
		return err
	}
	if f.content.pair != nil { // the files may be half written, and the previous ones work
		if err := newDamage(f.content.skipped, next.skipped); err != nil {
			return err
		}
	}
	if f.paths.Logger != nil {
		logSkipped(f.paths.Logger, f.content.skipped, next.skipped)
	}
	f.content, f.sources = next, sources
	return nil
}

// newDamage describes the first damaged part that the files did not have before, or returns nil.
func newDamage(before, now []skipped) error {
	for _, s := range now {
		if s.damage != (skipped{}).damage && !slices.ContainsFunc(before, func(b skipped) bool { return b.damage == s.damage }) {
			return errors.New(s.reason)
		}
	}
	return nil
}

// logSkipped warns of the skipped parts, unless they are the same as before.
func logSkipped(log *zap.Logger, before, now []skipped) {
	if len(now) > 0 && !slices.Equal(before, now) {
		log.Warn("parts of the TLS files are not used", zap.String("parts", describe(now)))
	}
}

// describe gives the reasons of the first few parts. A binary file may have thousands.
func describe(parts []skipped) string {
	const most = 8
	var reasons []string
	for _, s := range parts[:min(len(parts), most)] {
		reasons = append(reasons, s.reason)
	}
	if len(parts) > most {
		reasons = append(reasons, fmt.Sprintf("and %d more", len(parts)-most))
	}
	return strings.Join(reasons, "; ")
}

// parse returns the usable content of the files. If that is not enough, the error also names what was skipped.
func parse(paths Paths, sources map[string]file) (c content, err error) {
	parsed := make(map[string]pemFile)
	for _, path := range []string{paths.Certificate, paths.Key, paths.Authorities} {
		if _, done := parsed[path]; done {
			continue
		}
		parsed[path] = parsePEMFile(path, sources[path].text)
		c.skipped = append(c.skipped, parsed[path].skipped...)
	}
	chain, key, authorities := parsed[paths.Certificate].certificates, parsed[paths.Key].key, parsed[paths.Authorities].certificates
	switch {
	case len(chain) == 0:
		err = fmt.Errorf("no PEM certificate in %s", paths.Certificate)
	case key == nil:
		err = fmt.Errorf("no PEM private key in %s", paths.Key)
	case len(authorities) == 0:
		err = fmt.Errorf("no PEM certificate in %s", paths.Authorities)
	default:
		c.roots = poolOf(authorities)
		if c.pair, err = pairOf(chain, key); err != nil {
			err = fmt.Errorf("%s with %s: %w", paths.Certificate, paths.Key, err)
		}
	}
	if err != nil && len(c.skipped) > 0 {
		err = fmt.Errorf("%w (%s)", err, describe(c.skipped))
	}
	return c, err
}

func pairOf(chain []*x509.Certificate, key *pem.Block) (*tls.Certificate, error) {
	var text []byte
	for _, c := range chain {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw})...)
	}
	pair, err := tls.X509KeyPair(text, pem.EncodeToMemory(key))
	return &pair, err
}

func poolOf(list []*x509.Certificate) *x509.CertPool {
	pool := x509.NewCertPool()
	for _, c := range list {
		pool.AddCert(c)
	}
	return pool
}

func (f *files) clientCertificate(request *tls.CertificateRequestInfo) (*tls.Certificate, error) {
	now := f.current()
	if inspection, ok := inspections.Load(request); ok {
		*inspection.(*source) = source{
			roots: now.roots, failure: now.failure, skipped: now.skipped, files: true, logsFailures: f.paths.Logger != nil,
		}
	}
	return now.pair, nil
}

// verifyServer is a dialer's check that its peer's certificate comes from a current CA. The handshake checks the name.
func (f *files) verifyServer(state tls.ConnectionState) error {
	_, err := f.verify(state)
	return err
}

// verify returns the chains from the peer's certificate to a current CA. The certificate must be a server's, unless the state has verified
// chains, which show that its usage has been checked.
func (f *files) verify(state tls.ConnectionState) ([][]*x509.Certificate, error) {
	if len(state.PeerCertificates) == 0 {
		return nil, errors.New("peer presented no certificate")
	}
	usage := x509.ExtKeyUsageServerAuth
	if len(state.VerifiedChains) > 0 {
		usage = x509.ExtKeyUsageAny
	}
	return state.PeerCertificates[0].Verify(x509.VerifyOptions{
		Roots: f.current().roots, Intermediates: poolOf(state.PeerCertificates[1:]), KeyUsages: []x509.ExtKeyUsage{usage},
	})
}
