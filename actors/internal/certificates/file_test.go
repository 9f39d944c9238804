//go:build unix

package certificates

import (
	"crypto/tls"
	"os"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
)

// presentedLater returns the certificate that a handshake gets after the next check.
func presentedLater(t *testing.T, cfg *tls.Config) []byte {
	t.Helper()
	time.Sleep(checkInterval)
	current, err := cfg.GetConfigForClient(new(tls.ClientHelloInfo))
	require.NoError(t, err)
	return current.Certificates[0].Certificate[0]
}

func TestRenewalThatKeepsSizeTimeAndInodeIsNoticed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		paths := pathsIn(t.TempDir())
		deploy := func() []byte {
			authority, leaf := newLeaf(t, 0)
			for path, text := range map[string][]byte{paths.Certificate: leaf.CertPEM, paths.Key: leaf.Key, paths.Authorities: authority.PEM()} {
				write(t, path, string(text)+strings.Repeat("\n", 4096-len(text)))
				require.NoError(t, os.Chtimes(path, time.Unix(1, 0), time.Unix(1, 0)))
			}
			return leaf.TLS.Certificate[0]
		}
		deploy()
		cfg, err := Load(paths)
		require.NoError(t, err)
		require.Equal(t, deploy(), presentedLater(t, cfg))
	})
}

func TestPipeIsReadOnlyAtTheStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		authority, leaf := newLeaf(t, 0)
		core, logs := observer.New(zap.WarnLevel)
		paths := pathsIn(t.TempDir())
		paths.Logger = zap.New(core)
		write(t, paths.Certificate, string(leaf.CertPEM))
		write(t, paths.Authorities, string(authority.PEM()))
		require.NoError(t, syscall.Mkfifo(paths.Key, 0o600))
		written := make(chan error)
		go func() { written <- os.WriteFile(paths.Key, leaf.Key, 0o600) }()
		cfg, err := Load(paths)
		require.NoError(t, err)
		require.NoError(t, <-written)

		next, _ := newLeaf(t, 0)
		write(t, paths.Authorities, string(next.PEM()))
		require.Equal(t, leaf.TLS.Certificate[0], presentedLater(t, cfg))
		current, err := cfg.GetConfigForClient(new(tls.ClientHelloInfo))
		require.NoError(t, err)
		require.True(t, current.ClientCAs.Equal(next.Pool()), "the other files are still followed")
		require.Zero(t, logs.Len())

		require.NoError(t, os.Remove(paths.Certificate))
		require.NoError(t, syscall.Mkfifo(paths.Certificate, 0o600))
		require.Equal(t, leaf.TLS.Certificate[0], presentedLater(t, cfg))
		require.Contains(t, logs.All()[0].ContextMap()["error"], "no longer a regular file")
	})
}
