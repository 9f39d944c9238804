//go:build unix

package node

import (
	"crypto/tls"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"railyard/internal/support/certs"
)

// pipedKey returns the TLS settings of a node whose key can be read only once, and its certificate.
func pipedKey(t *testing.T) (*clientTLS, *certs.Leaf) {
	authority, err := certs.New("a test")
	require.NoError(t, err)
	leaf, err := authority.Issue(certs.Request{})
	require.NoError(t, err)
	dir := t.TempDir()
	cfg := Config{TLSCert: filepath.Join(dir, "cert"), TLSKey: filepath.Join(dir, "key")}
	require.NoError(t, os.WriteFile(cfg.TLSCert, leaf.CertPEM, 0o600))
	require.NoError(t, syscall.Mkfifo(cfg.TLSKey, 0o600))
	written := make(chan error)
	go func() { written <- os.WriteFile(cfg.TLSKey, leaf.Key, 0o600) }()
	c, err := cfg.loadClientTLS()
	require.NoError(t, err)
	require.NoError(t, <-written)
	return c, leaf
}

func requirePresents(t *testing.T, c *clientTLS, leaf *certs.Leaf) {
	t.Helper()
	got, err := c.forServer().GetConfigForClient(new(tls.ClientHelloInfo))
	require.NoError(t, err)
	require.Equal(t, leaf.TLS.Certificate, got.Certificates[0].Certificate)
}

func TestKeyFromAPipe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, leaf := pipedKey(t)
		time.Sleep(certificateCheck)
		require.NoError(t, c.refresh())
		requirePresents(t, c, leaf)
	})
}

func TestHandshakesGoOnWhileTheTLSFilesHang(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, leaf := pipedKey(t)
		working := c.files
		c.files = &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			<-t.Context().Done()
			return working.GetConfigForClient(hello)
		}}
		core, logs := observer.New(zap.WarnLevel)
		go c.watch(t.Context(), zap.New(core))
		time.Sleep(time.Minute)
		requirePresents(t, c, leaf)
		require.Equal(t, 1, logs.FilterMessageSnippet("do not respond").Len())
	})
}
