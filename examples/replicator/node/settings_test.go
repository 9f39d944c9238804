package node

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"railyard/actors"
)

func saved(t *testing.T, text string) string {
	path := filepath.Join(t.TempDir(), "file")
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func TestSettingsFile(t *testing.T) {
	for _, text := range []string{
		"log: 8M\nlog-level: warn\nrails: [a:1]\n",
		"\ufeff---\r\nlog-size: 8 MiB\r\nlog-level: warn\r\nrail: a:1\r\n---\r\n",
	} {
		var cfg Config
		require.NoError(t, cfg.Load(saved(t, text)))
		require.Equal(t, Config{Log: 8 << 20, Verbosity: "warn", Rails: []string{"a:1"}}, cfg)
	}
	for text, want := range map[string]string{
		"\nsecret_file: x":        `line 2: unknown key "secret_file"`,
		"secret-file:":            "has no value",
		"new: true":               "pass --new on the command line",
		"log: 8M\nlog-size: 9M":   "already defined",
		"size: 1,5G":              "line 1: invalid size",
		"size: 1G\n---\nsize: 2G": "second YAML document",
		"```yaml\n":               "Markdown fence",
		"size:\u00a01G":           "no-break space",
		"size=1G":                 "key: value",
	} {
		require.ErrorContains(t, new(Config).Load(saved(t, text)), want)
	}
}

func TestPeersNeedAPort(t *testing.T) {
	for _, peer := range []string{"a", "a:", "a:0", "a:65536", ":1", "::1", "a b:1"} {
		_, err := (&Config{Data: "d", Volume: "v", Size: 1 << 20, Rails: []string{"b:1"}, Peers: []string{peer}}).parse()
		require.ErrorContains(t, err, "port", peer)
	}
}

func TestSecrets(t *testing.T) {
	for _, text := range []string{"", " \n", "\ufeff\r\n"} {
		_, _, err := (&Config{SecretFile: saved(t, text)}).secrets()
		require.ErrorContains(t, err, "is empty")
	}
	cfg := Config{SecretFile: saved(t, "\ufeffkey\r\n")}
	for _, want := range []string{"\ufeffkey", "next"} {
		secret, accepted, err := cfg.secrets()
		require.NoError(t, err)
		require.Equal(t, []string{"key", want}, []string{string(secret), string(accepted)})
		cfg.AcceptSecretFile = saved(t, "next\n")
	}
}

func TestWarnsBeyondLoopback(t *testing.T) {
	core, logs := observer.New(zap.WarnLevel)
	n := &Node{log: zap.New(core), cfg: Config{NBD: []string{"unix:x", "[::1]:1"}}}
	n.warnOpen(parsed{listen: []string{"127.0.0.2:1"}})
	n.warnOpen(parsed{listen: []string{"192.0.2.1:1"}, secret: []byte("key")})
	require.Zero(t, logs.Len())
	n.cfg.NBD = []string{":10809"}
	n.warnOpen(parsed{listen: []string{"192.0.2.1:1"}})
	require.Equal(t, 1, logs.FilterMessageSnippet("--secret-file").Len())
	require.Equal(t, 1, logs.FilterMessageSnippet("--tls-clients").Len())
}

func TestSecretsAreThoseOfTheCLI(t *testing.T) {
	for _, text := range []string{"key", " key\r\n", "\ufeffkey\n", "\xff\xfek\x00\n\x00", "\x80\x00\xff\n"} {
		path := saved(t, text)
		want, err := actors.SecretFile(path)
		require.NoError(t, err)
		secret, _, err := (&Config{SecretFile: path}).secrets()
		require.NoError(t, err)
		require.Equal(t, want, secret)
	}
}
