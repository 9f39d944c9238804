package cli

import (
	"context"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"railyard/cmd/railyard/internal/perf"
	"railyard/internal/support/certs"
	"railyard/internal/support/testenv"
)

func TestPerfWithSecretAndTLS(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	authority, err := certs.New("a test")
	require.NoError(t, err)
	leaf, err := authority.Issue(certs.Request{Names: []string{"127.0.0.1"}})
	require.NoError(t, err)
	var flags []string
	for flag, text := range map[string][]byte{
		"secret-file": []byte("\ufeffa key\r\n"), "tls-cert": leaf.CertPEM, "tls-key": leaf.Key, "tls-ca": authority.PEM(),
	} {
		path := filepath.Join(t.TempDir(), flag)
		require.NoError(t, os.WriteFile(path, text, 0o600))
		flags = append(flags, "--"+flag, path)
	}
	measure := append([]string{"perf", "put-lat", "--time", "500ms"}, flags...)
	code, _, complaint := tool(t.Context(), measure...)
	require.Equal(t, codeWell, code, complaint)

	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	do := realWorks()
	do.serve = func(ctx context.Context, o perf.ServeOptions) error {
		require.Equal(t, "a key", string(o.Secret))
		require.NotNil(t, o.TLS)
		o.Ready = func(address string) {
			defer stop()
			code, _, complaint = tool(ctx, append(measure, "--to", address, "--rail", "127.0.0.1")...)
		}
		return perf.Serve(ctx, o)
	}
	serve := append([]string{"perf", "serve", "--rail", "127.0.0.1:0"}, flags...)
	require.Equal(t, codeWell, runWith(ctx, serve, streams{out: t.Output(), err: t.Output()}, do))
	require.Equal(t, codeWell, code, complaint)

	code, _, complaint = tool(t.Context(), "perf", "serve", "--tls-cert", "node.pem")
	require.Equal(t, codeUsage, code)
	require.Contains(t, complaint, "--tls-key")

	code, _, complaint = tool(t.Context(), "perf", "serve", "--secret-file", os.DevNull)
	require.Equal(t, codeUsage, code)
	require.Contains(t, complaint, `--secret-file: the secret file "/dev/null" is empty`)
}

func TestVersionFlagMatchesTheCommand(t *testing.T) {
	_, want, _ := tool(t.Context(), "version")
	code, got, _ := tool(t.Context(), "--version")
	require.Equal(t, codeWell, code)
	require.Equal(t, want, got)
}

func TestServeBeyondLoopbackNeedsCredentials(t *testing.T) {
	for _, rails := range [][]string{nil, {"--rail", "192.0.2.1:7400"}, {"--rail", ":0", "--secret-file", ""}} {
		code, _, complaint := tool(t.Context(), append([]string{"perf", "serve"}, rails...)...)
		require.Equal(t, 1, code)
		require.Regexp(t, "any host.*--secret-file.*--insecure", complaint)
	}
	_, _, complaint := tool(t.Context(), "perf", "serve", "--rail", "192.0.2.1:7400", "--insecure") // this host lacks the address
	require.Contains(t, complaint, "starting the target node")
}
