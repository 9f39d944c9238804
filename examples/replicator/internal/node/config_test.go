package node

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"math/big"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestBytes(t *testing.T) {
	for text, want := range map[string]int64{"0": 0, "4096": 4096, "64K": 64 << 10, "1G": 1 << 30, "2T": 2 << 40, "3MB": 3 << 20,
		"16m": 16 << 20, "16MiB": 16 << 20, "16Mi": 16 << 20, "1.5M": 3 << 19, "2 gb": 2 << 30, "010K": 10 << 10} {
		var b Bytes
		require.NoError(t, b.Set(text))
		assert.Equal(t, want, int64(b))
		var again Bytes
		require.NoError(t, again.Set(b.String()), b.String())
		assert.Equal(t, b, again)
	}
	for _, text := range []string{"", "K", "-1", "1X", "9999999999T", "1,5G", "1.000", "1iB", "1e3"} {
		var b Bytes
		assert.Error(t, b.Set(text), text)
	}
}

func TestLoad(t *testing.T) {
	path := filepath.Join(t.TempDir(), "c.yaml")
	text := "volume: v\nsize: 1G\nrails: [127.0.0.1:1, '127.0.0.2:1=127.0.0.3:1']\npeers: [127.0.0.9:1]\n"
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	cfg := Config{Data: "d"}
	require.NoError(t, cfg.Load(path))
	assert.Equal(t, Bytes(1<<30), cfg.Size)
	p, err := cfg.parse()
	require.NoError(t, err)
	assert.Len(t, p.bindings, 2)
	assert.Len(t, p.members, 2)

	require.NoError(t, os.WriteFile(path, []byte("voluem: v\n"), 0o600))
	require.ErrorIs(t, cfg.Load(path), ErrConfig)
	require.ErrorIs(t, cfg.Load(path+"x"), ErrConfig)
}

func TestRefused(t *testing.T) {
	for name, change := range map[string]func(*Config){
		"no folder":    func(c *Config) { c.Data = "" },
		"no volume":    func(c *Config) { c.Volume = "" },
		"odd size":     func(c *Config) { c.Size = 100 },
		"no rail":      func(c *Config) { c.Rails = nil },
		"level":        func(c *Config) { c.Level = "D" },
		"own peer":     func(c *Config) { c.Peers = c.Rails },
		"no secret":    func(c *Config) { c.SecretFile = "/nowhere/at/all" },
		"a small log":  func(c *Config) { c.Log = 1 << 20 },
		"a key alone":  func(c *Config) { c.TLSKey = "key.pem" },
		"no key":       func(c *Config) { c.TLSCert = "/nowhere/at/all" },
		"no TLS":       func(c *Config) { c.RequireTLS = true },
		"a false rail": func(c *Config) { c.Rails = []string{"127.0.0.1:port"} },
	} {
		cfg := Config{Data: t.TempDir(), Volume: "v", Size: 1 << 20, Rails: []string{"127.0.0.1:17411"}}
		change(&cfg)
		_, err := Start(cfg)
		assert.Error(t, err, name)
	}
}

// TestClientTLS: the files of a certificate become what the NBD server shows, and those of authorities what it asks for.
func TestClientTLS(t *testing.T) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	about := &x509.Certificate{SerialNumber: big.NewInt(1), DNSNames: []string{"disk1"}, IsCA: true, BasicConstraintsValid: true}
	der, err := x509.CreateCertificate(rand.Reader, about, about, key.Public(), key)
	require.NoError(t, err)
	secret, err := x509.MarshalPKCS8PrivateKey(key)
	require.NoError(t, err)
	dir := t.TempDir()
	write := func(name, kind string, b []byte) string {
		path := filepath.Join(dir, name)
		require.NoError(t, os.WriteFile(path, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: b}), 0o600))
		return path
	}
	cfg := Config{TLSCert: write("cert", "CERTIFICATE", der), TLSKey: write("key", "PRIVATE KEY", secret)}
	forClient := func() *tls.Config {
		server, err := cfg.loadClientTLS()
		require.NoError(t, err)
		got, err := server.forServer().GetConfigForClient(new(tls.ClientHelloInfo))
		require.NoError(t, err)
		return got
	}
	got := forClient()
	assert.Equal(t, der, got.Certificates[0].Certificate[0])
	assert.Equal(t, tls.NoClientCert, got.ClientAuth)
	cfg.TLSClients = cfg.TLSCert
	assert.Equal(t, tls.RequireAndVerifyClientCert, forClient().ClientAuth)
	cfg.TLSClients = cfg.TLSKey
	_, err = cfg.loadClientTLS()
	require.Error(t, err, "a key is no authority")
}
