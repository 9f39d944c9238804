package node

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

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
		`secret-file: ""`:         "line 1: secret-file has no value",
		"\ntls-clients:":          "line 2: tls-clients has no value",
		"require-tls: ~":          "has no value",
		"nbd: ' '":                "has no value",
		"<<: {exclusive: }":       "has no value",
		`"": x`:                   "unknown key",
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
	secret, accepted, err := (&Config{SecretFile: saved(t, "\ufeffkey\r\n"), AcceptSecretFile: saved(t, "next\n")}).secrets()
	require.NoError(t, err)
	require.Equal(t, []string{"key", "next"}, []string{string(secret), string(accepted)})
}

func loaded(t *testing.T, text string) *Config {
	cfg := new(Config)
	require.NoError(t, cfg.Load(saved(t, text)))
	return cfg
}

func TestAddressesBeyondLoopbackNeedCredentials(t *testing.T) {
	for text, want := range map[string]string{
		"rails: [127.0.0.2:1, 127.0.0.3]\nnbd: ['unix:x', '[::1]:1', 'localhost:1']": "",
		"rails: [127.0.0.2:1, 192.0.2.1:1]":                                          "secret-file is not set.*192.0.2.1:1.*--insecure",
		"rails: 192.0.2.1:1\nrequire-tls: false":                                     "secret-file is not set",
		"rails: 192.0.2.1:1\nsecret-file: key":                                       "",
		"rails: 192.0.2.1:1\nsecret-file: k":                                         "fewer than 16 bytes",
		"rails: 192.0.2.1:1\nnbd: ':1'\ninsecure: true":                              "",
		"nbd: ':1'\nsecret-file: key":                                                "tls-clients is not set.*require-tls: false",
		"nbd: storage:1\ntls-cert: c\nrequire-tls: true":                             "tls-clients is not set",
		"nbd: ':1'\nrequire-tls: false":                                              "",
		"nbd: ':1'\ntls-clients: ca":                                                 "",
	} {
		cfg := loaded(t, text)
		if err := cfg.checkCredentials(cfg.Rails, []byte(cfg.SecretFile+" of 16 bytes.")); want == "" {
			require.NoError(t, err, text)
		} else {
			require.Regexp(t, want, err, text)
		}
	}
}

func TestWhereClientsNeedTLS(t *testing.T) {
	for text, want := range map[string][2]bool{ // locally, and beyond loopback
		"tls-clients: ca":                     {false, true},
		"tls-clients: ca\ninsecure: true":     {false, true},
		"tls-clients: ca\nrequire-tls: true":  {true, true},
		"tls-clients: ca\nrequire-tls: false": {false, false},
	} {
		cfg := loaded(t, text)
		require.Equal(t, want, [2]bool{cfg.requiresTLS("unix:x"), cfg.requiresTLS("192.0.2.1:1")}, text)
	}
}

func TestExclusiveIsTheDefault(t *testing.T) {
	for text, want := range map[string]bool{"": true, "multi-conn: false": true, "multi-conn: true": false, "exclusive: false": false} {
		require.Equal(t, want, loaded(t, text).exclusive(), text)
	}
}

func TestEmptyDirectoryNeedsAFlag(t *testing.T) {
	mountPoint := t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(mountPoint, "lost+found"), 0o700))
	for _, cfg := range []Config{{Data: mountPoint}, {Data: filepath.Join(mountPoint, "disk1")}, {Data: mountPoint, Salvage: true}} {
		cfg.Volume, cfg.Size, cfg.Rails = "v", 1<<20, []string{"127.0.0.1:1"}
		_, err := Start(cfg)
		require.ErrorIs(t, err, ErrConfig)
		require.Regexp(t, "is empty: mount its disk.*--restored.*--new", err)
	}
	left, err := os.ReadDir(mountPoint)
	require.NoError(t, err)
	require.Len(t, left, 1, "a refused start must leave nothing that the next one could take for data")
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
