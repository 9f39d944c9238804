package operations

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"railyard/actors"
	"railyard/actors/actorstest"
	"railyard/internal/support/certs"
	"railyard/internal/support/testenv"
	"railyard/rail"
)

// certificateLife is long enough for a certificate to start as valid, although package certs backdates it by an hour.
const certificateLife = 30 * time.Minute

// withTLSFiles gives node 0 a certificate that expires after certificateLife.
func withTLSFiles(t *testing.T) (actors.TLSPaths, actorstest.Option) {
	dir := t.TempDir()
	paths := actors.TLSPaths{Certificate: filepath.Join(dir, "node.pem"), Key: filepath.Join(dir, "node.key"),
		Authorities: filepath.Join(dir, "ca.pem")}
	issue(t, paths)
	config, err := actors.TLSFiles(paths)
	require.NoError(t, err)
	return paths, on(0, func(c *actors.Config) { c.TLS = config })
}

func issue(t *testing.T, paths actors.TLSPaths) {
	authority, err := certs.New("a test")
	require.NoError(t, err)
	leaf, err := authority.Issue(certs.Request{For: certificateLife})
	require.NoError(t, err)
	for name, text := range map[string][]byte{paths.Certificate: leaf.CertPEM, paths.Key: leaf.Key, paths.Authorities: authority.PEM()} {
		require.NoError(t, os.WriteFile(name, text, 0o600))
		require.NoError(t, os.Chtimes(name, time.Now(), time.Now())) // the fake clock, which differs between calls
	}
}

func (p *pair) emptyKeyFile() { require.NoError(p.t, os.WriteFile(p.tlsPaths.Key, nil, 0o600)) }

func TestCertificatesAreVisible(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	virtual(t, "", func(t *testing.T) {
		x, export := newExporter(t)
		paths, files := withTLSFiles(t)
		core, logs := observer.New(zap.WarnLevel)
		expiry := float64(time.Now().Add(certificateLife).Unix())
		p := newPair(t, export, files, on(0, func(c *actors.Config) { c.Logger = zap.New(core) }))
		p.tlsPaths = paths
		after := func(d time.Duration, warning string, want map[string]float64) {
			t.Helper()
			time.Sleep(d)
			x.equal(t, want)
			lines := logs.FilterMessageSnippet("TLS").FilterMessageSnippet(warning).Len()
			require.Equal(t, min(len(warning), 1), lines, "%v", logs.All())
			logs.TakeAll()
		}
		const status, failed = `certificate_status status=`, "certificate_reload_failed"
		after(time.Minute, "", map[string]float64{"certificate_expiry_timestamp_seconds node": expiry, status + `"valid"`: 2, failed: 0})
		after(certificateLife/2, "expires soon", map[string]float64{status + `"expiring",use="node"`: 1, status + `"valid"`: 1})
		after(certificateLife/2, "has expired", map[string]float64{status + `"invalid",use="node"`: 1})

		p.emptyKeyFile()
		after(time.Minute, "cannot reload", map[string]float64{failed: 1})
		require.Contains(t, p.Node(0).Snapshot().TLS.ReloadError, paths.Key)
		issue(t, paths)
		after(time.Minute, "", map[string]float64{status + `"valid"`: 2, failed: 0})
	})
}

// The nodes use TCP on loopback, because the in-memory rails have no TLS.
func TestRejectedCertificateIsLoggedOnce(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	trusted, err := certs.New("trusted")
	require.NoError(t, err)
	other, err := certs.New("other")
	require.NoError(t, err)
	quiet := actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger { return slog.New(slog.DiscardHandler) })
	start := func(t *testing.T, issuer *certs.Authority) (*actors.Node, *observer.ObservedLogs) {
		leaf, err := issuer.Issue(certs.Request{Names: []string{"127.0.0.1"}})
		require.NoError(t, err)
		pair, err := tls.X509KeyPair(leaf.CertPEM, leaf.Key)
		require.NoError(t, err)
		roots := x509.NewCertPool()
		roots.AppendCertsFromPEM(trusted.PEM())
		core, logs := observer.New(zap.WarnLevel)
		node, err := actors.Start(actor.NewActorSystem(quiet), actors.Config{
			Rails: []rail.Binding{rail.TCP("127.0.0.1:0")}, Logger: zap.New(core), OutageLimit: 500 * time.Millisecond,
			TLS: &tls.Config{RootCAs: roots, ClientCAs: roots, ClientAuth: tls.RequireAndVerifyClientCert, Certificates: []tls.Certificate{pair},
				GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil }},
		})
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, node.Shutdown(context.Background())) })
		return node, logs
	}
	for name, issuers := range map[string][2]*certs.Authority{"the dialer's": {other, trusted}, "the listener's": {trusted, other}} {
		t.Run(name, func(t *testing.T) {
			dialer, dialerLogs := start(t, issuers[0])
			listener, listenerLogs := start(t, issuers[1])
			rejections := func(logs *observer.ObservedLogs) []observer.LoggedEntry {
				return logs.Filter(func(e observer.LoggedEntry) bool { return strings.Contains(fmt.Sprint(e.ContextMap()), "certificate") }).All()
			}
			for attempts := 0; attempts < 2 || len(rejections(dialerLogs)) == 0 || len(rejections(listenerLogs)) == 0; attempts++ {
				require.Less(t, attempts, 60)
				_, err = dialer.Connect(t.Context(), listener.Address())
				require.Error(t, err)
			}
			for _, logs := range []*observer.ObservedLogs{dialerLogs, listenerLogs} {
				require.Len(t, rejections(logs), 1)
				require.NotContains(t, fmt.Sprint(logs.All()), "no TLS")
			}
		})
	}
}
