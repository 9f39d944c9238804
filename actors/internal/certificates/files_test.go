package certificates

import (
	"crypto/tls"
	"crypto/x509"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
)

func blockOf(kind string) string {
	return "-----BEGIN " + kind + "-----\nAAAA\n-----END " + kind + "-----\n"
}

func write(t *testing.T, path, text string) {
	t.Helper()
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
}

func pathsIn(dir string) Paths {
	return Paths{Certificate: filepath.Join(dir, "node.pem"), Key: filepath.Join(dir, "node.key"), Authorities: filepath.Join(dir, "ca.pem")}
}

func TestFilesThatTheStandardLibraryAcceptsLoadWithAWarning(t *testing.T) {
	authority, leaf := newLeaf(t, 0)
	_, other := newLeaf(t, 0)
	for name, extra := range map[string]string{
		"a CRL": blockOf("X509 CRL"), "a request": blockOf("CERTIFICATE REQUEST"), "a public key": blockOf("PUBLIC KEY"),
		"openssl's format": blockOf("TRUSTED CERTIFICATE"), "an unreadable certificate": blockOf("CERTIFICATE"),
		"no END": "-----BEGIN CERTIFICATE-----\nAAAA\n", "no BEGIN": "AAAA\n-----END CERTIFICATE-----\n",
		"two keys": string(other.Key) + string(other.Key),
	} {
		for file := range 3 {
			paths := pathsIn(t.TempDir())
			names := []string{paths.Certificate, paths.Key, paths.Authorities}
			texts := []string{string(leaf.CertPEM), string(leaf.Key), string(authority.PEM())}
			if texts[file] += extra; names[file] == paths.Authorities {
				texts[file] = extra + texts[file]
			}
			for i := range names {
				write(t, names[i], texts[i])
			}
			_, err := tls.LoadX509KeyPair(paths.Certificate, paths.Key)
			require.NoError(t, err, name)
			require.True(t, x509.NewCertPool().AppendCertsFromPEM([]byte(texts[2])), name)

			for _, ownLogger := range []bool{false, true} {
				core, logs := observer.New(zap.WarnLevel)
				if ownLogger {
					paths.Logger = zap.New(core)
				}
				cfg, err := Load(paths)
				require.NoError(t, err, name)
				m := NewMonitor(cfg, zap.New(core))
				for range 3 {
					m.check(time.Now())
				}
				require.Len(t, m.Status().Certificates, 2, "%s: the chain reaches the CA", name)
				require.Equal(t, 1, logs.Len(), name)
				require.Contains(t, logs.All()[0].ContextMap()["parts"], names[file]+": line ", name)
			}
		}
	}
}

func TestReloadRefusesOnlyNewDamage(t *testing.T) {
	paths := pathsIn(t.TempDir())
	synctest.Test(t, func(t *testing.T) {
		old, files := blockOf("CERTIFICATE"), &files{paths: paths}
		for i, step := range []struct {
			extra  string
			loaded bool
		}{{old, true}, {"\n" + old + blockOf("X509 CRL"), true}, {old + "-----BEGIN CERT", false}, {"", true}, {old, false}} {
			authority, leaf := newLeaf(t, 0)
			write(t, paths.Certificate, string(leaf.CertPEM))
			write(t, paths.Key, string(leaf.Key))
			write(t, paths.Authorities, string(authority.PEM())+step.extra)
			time.Sleep(checkInterval)
			now := files.current()
			require.Equal(t, step.loaded, now.roots.Equal(authority.Pool()), "step %d", i)
			require.Equal(t, !step.loaded, strings.Contains(now.failure, "ca.pem: line "), "step %d: %s", i, now.failure)
		}
	})
}

func TestErrorNamesTheDamageThatCausedIt(t *testing.T) {
	authority, leaf := newLeaf(t, 0)
	paths := pathsIn(t.TempDir())
	write(t, paths.Certificate, string(leaf.CertPEM))
	write(t, paths.Key, string(leaf.Key))
	write(t, paths.Authorities, string(authority.PEM()[:100]))
	_, err := Load(paths)
	require.ErrorContains(t, err, "ca.pem: line 1: the PEM block has no END line")
}
