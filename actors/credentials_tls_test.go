package actors

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"

	"railyard/internal/support/certs"
	"railyard/internal/support/testenv"
	"railyard/rma"
)

// tlsFolder is where a node's files are.
type tlsFolder struct {
	TLSPaths
	t testing.TB
}

func newTLSFolder(t testing.TB) tlsFolder {
	dir := t.TempDir()
	return tlsFolder{t: t, Certificate: filepath.Join(dir, "node.pem"), Key: filepath.Join(dir, "node.key"),
		Authorities: filepath.Join(dir, "ca.pem")}
}

// issue writes a certificate of the authority, and trusts it.
func (f tlsFolder) issue(a *certs.Authority) {
	f.t.Helper()
	leaf, err := a.Issue(certs.Request{Names: []string{"127.0.0.1"}})
	require.NoError(f.t, err)
	for name, text := range map[string][]byte{f.Certificate: leaf.CertPEM, f.Key: leaf.Key, f.Authorities: a.PEM()} {
		require.NoError(f.t, os.WriteFile(name, text, 0o600))
	}
}

func withTLS(t testing.TB, f tlsFolder) func(*Config) {
	t.Helper()
	cfg, err := TLSFiles(f.TLSPaths)
	require.NoError(t, err)
	return func(c *Config) { c.TLS, c.RequireTLS, c.Secret = cfg, true, nil }
}

func newAuthority(t testing.TB) *certs.Authority {
	t.Helper()
	a, err := certs.New("a test")
	require.NoError(t, err)
	return a
}

// putTo writes to a fresh region of the other node.
func putTo(t testing.TB, from, to testNode) error {
	t.Helper()
	region, err := to.Register(make([]byte, 8), rma.RemoteWrite)
	require.NoError(t, err)
	ctx, done := context.WithTimeout(context.Background(), patience)
	defer done()
	e, err := from.Connect(ctx, to.Address())
	if err != nil {
		return err
	}
	return e.Put(ctx, region.Key(), 0, []byte("in bytes"))
}

// requireRefusal requires that no put succeeds, and that the error says why. A busy host may end an attempt before its handshake.
func requireRefusal(t testing.TB, from, to testNode, why string) {
	t.Helper()
	for deadline := time.Now().Add(patience); ; {
		err := putTo(t, from, to)
		require.Error(t, err)
		if strings.Contains(err.Error(), why) || time.Now().After(deadline) {
			require.ErrorContains(t, err, why)
			return
		}
	}
}

// Nodes with files of one authority are peers. When the files change, those that come after see the new ones, and what
// is up stays up.
func TestTLSFilesAreFollowed(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	old, fresh := newAuthority(t), newAuthority(t)
	server, client := newTLSFolder(t), newTLSFolder(t)
	server.issue(old)
	client.issue(old)
	b := node(t, withTLS(t, server))
	first := node(t, withTLS(t, client))
	require.NoError(t, putTo(t, first, b))

	server.issue(fresh)
	client.issue(fresh)
	var limit time.Duration
	require.Eventually(t, func() bool { // files are looked at once a second
		limit += 300 * time.Millisecond // a busy host needs longer for a handshake
		late := node(t, withTLS(t, client), func(c *Config) { c.OutageLimit = limit })
		return putTo(t, late, b) == nil
	}, patience, 100*time.Millisecond, "the new authority is trusted, and the new certificate shown")
	require.NoError(t, putTo(t, first, b), "the old rail is up as it was")
}

// Files that do not go together are refused, and do not displace those that do.
func TestTLSFilesThatAreBroken(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	a := newAuthority(t)
	f := newTLSFolder(t)
	_, err := TLSFiles(f.TLSPaths)
	require.ErrorIs(t, err, ErrTLSFiles)
	require.ErrorContains(t, err, "node.pem")
	f.issue(a)
	require.NoError(t, os.WriteFile(f.Authorities, []byte("nobody"), 0o600))
	_, err = TLSFiles(f.TLSPaths)
	require.ErrorIs(t, err, ErrTLSFiles)
	require.ErrorContains(t, err, "ca.pem")
	f.issue(a)
	core, seen := observer.New(zapcore.WarnLevel)
	f.Logger = zap.New(core)
	cfg, err := TLSFiles(f.TLSPaths)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(f.Certificate, []byte("half a cert"), 0o600))
	require.Eventually(t, func() bool {
		pair, err := cfg.GetClientCertificate(nil)
		assert.NoError(t, err)
		assert.NotEmpty(t, pair.Certificate)
		return seen.Len() > 0
	}, patience, 50*time.Millisecond)
}

// However a program adds its check, that applies in both directions, sees the verified chain, and leaves the CA's check in force.
func TestCheckAddedToTLSFilesOnlyRestricts(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	type check func([][]*x509.Certificate) error
	for name, add := range map[string]func(*tls.Config, check){
		"VerifyPeerCertificate": func(c *tls.Config, check check) {
			c.VerifyPeerCertificate = func(_ [][]byte, chains [][]*x509.Certificate) error { return check(chains) }
		},
		"VerifyConnection": func(c *tls.Config, check check) {
			c.VerifyConnection = func(s tls.ConnectionState) error { return check(s.VerifiedChains) }
		},
		"around VerifyConnection": func(c *tls.Config, check check) {
			inner := c.VerifyConnection
			c.VerifyConnection = func(s tls.ConnectionState) error { return errors.Join(inner(s), check(s.VerifiedChains)) }
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ours, foreign := newTLSFolder(t), newTLSFolder(t)
			ours.issue(newAuthority(t))
			foreign.issue(newAuthority(t))
			trusted, err := os.ReadFile(ours.Authorities)
			require.NoError(t, err)
			require.NoError(t, os.WriteFile(foreign.Authorities, trusted, 0o600))
			var revoked atomic.Bool
			checking := func(c *Config) {
				c.TLS = c.TLS.Clone()
				add(c.TLS, func(chains [][]*x509.Certificate) error {
					if assert.NotEmpty(t, chains) && revoked.Load() {
						return errors.New("revoked")
					}
					return nil
				})
			}
			require.NoError(t, putTo(t, node(t, withTLS(t, ours), checking), node(t, withTLS(t, ours), checking)))
			impatient := func(c *Config) { c.OutageLimit = time.Second }
			const rejected = "rejected this node's certificate"
			guarded := node(t, withTLS(t, ours), checking, impatient)
			requireRefusal(t, guarded, node(t, withTLS(t, foreign)), "unknown authority")
			requireRefusal(t, node(t, withTLS(t, foreign), impatient), guarded, rejected)
			revoked.Store(true)
			requireRefusal(t, guarded, node(t, withTLS(t, ours)), "revoked")
			requireRefusal(t, node(t, withTLS(t, ours), impatient), guarded, rejected)
		})
	}
}
