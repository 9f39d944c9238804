package certificates

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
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
	}, nil
}

// files holds the last valid content of the files.
type files struct {
	paths Paths

	mu      sync.Mutex // guards the rest
	content content
	stamps  [3]stamp // of the files that content came from
	checked time.Time
}

type content struct {
	pair  *tls.Certificate
	roots *x509.CertPool
	// failure is why the files on disk are not the ones in use, or empty.
	failure string
}

// stamp changes when a file does.
type stamp struct {
	size     int64
	modified time.Time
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

// reload takes the stamps before it reads, so that a change in between causes another reload.
func (f *files) reload() error {
	var stamps [3]stamp
	for i, name := range []string{f.paths.Certificate, f.paths.Key, f.paths.Authorities} {
		info, err := os.Stat(name)
		if err != nil {
			return fmt.Errorf("%s file: %w", [...]string{"certificate", "key", "CA"}[i], err)
		}
		stamps[i] = stamp{info.Size(), info.ModTime()}
	}
	if stamps == f.stamps {
		return nil
	}
	pair, err := readPair(f.paths.Certificate, f.paths.Key)
	if err != nil {
		return err
	}
	authorities, err := readCertificates(f.paths.Authorities)
	if err != nil {
		return err
	}
	f.content, f.stamps = content{pair: pair, roots: poolOf(authorities)}, stamps
	return nil
}

func readCertificates(path string) ([]*x509.Certificate, error) {
	file, err := readPEM(path)
	if err == nil && len(file.certificates) == 0 {
		err = fmt.Errorf("no PEM certificate in %s", path)
	}
	return file.certificates, err
}

func readPair(certificatePath, keyPath string) (*tls.Certificate, error) {
	chain, err := readCertificates(certificatePath)
	if err != nil {
		return nil, err
	}
	file, err := readPEM(keyPath)
	if err != nil {
		return nil, err
	}
	if len(file.keys) != 1 {
		return nil, fmt.Errorf("%s has %d PEM private keys instead of one", keyPath, len(file.keys))
	}
	var text []byte
	for _, c := range chain {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw})...)
	}
	pair, err := tls.X509KeyPair(text, pem.EncodeToMemory(file.keys[0]))
	if err != nil {
		return nil, fmt.Errorf("%s with %s: %w", certificatePath, keyPath, err)
	}
	return &pair, nil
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
		*inspection.(*source) = source{roots: now.roots, failure: now.failure, files: true, logsFailures: f.paths.Logger != nil}
	}
	return now.pair, nil
}

// verifyServer is a dialer's check that its peer's certificate comes from a current CA. The handshake checks the name.
func (f *files) verifyServer(state tls.ConnectionState) error {
	if len(state.PeerCertificates) == 0 {
		return errors.New("actors: peer presented no certificate")
	}
	_, err := state.PeerCertificates[0].Verify(x509.VerifyOptions{
		Roots: f.current().roots, Intermediates: poolOf(state.PeerCertificates[1:]),
		KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	})
	return err
}
