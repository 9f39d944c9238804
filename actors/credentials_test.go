package actors

import (
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"railyard/rail"
	"railyard/rail/railtest"
)

func TestOnlyLoopbackNeedsNoCredentials(t *testing.T) {
	require.Equal(t, railtest.KindPipe, inProcess)
	custom := func(address string) rail.Binding { return rail.Binding{Kind: "custom", Address: address} }
	for _, b := range []rail.Binding{rail.TCP("127.0.0.1:1"), rail.TCP("127.7.7.7"), rail.TCP("localhost:1"), rail.TCP("[::1]:1"),
		rail.TCP("127.0.0.0/8:1"), rail.TCP("127.0.0.0/8"), custom("/run/app.sock"), custom("shm:"),
		custom("localhost:1"), {Kind: inProcess, Address: "10.0.0.1:1"}} {
		assert.NoError(t, (&Config{Rails: []rail.Binding{b}}).checkCredentials(), b)
	}
	local := rail.TCP("127.0.0.1:0")
	open := []Config{{}, {Secret: []byte("")}, {Rails: []rail.Binding{local}, RDMA: RDMAConfig{Discover: true}},
		{Rails: []rail.Binding{local}, Advertise: "192.0.2.1:1"}}
	for _, b := range []rail.Binding{rail.TCP("192.0.2.1:1"), rail.TCP(":1"), rail.TCP("0.0.0.0:1"), rail.TCP("[::]:1"), rail.TCP("[fe80::1%eth0]:1"),
		rail.TCP("10.0.0.0/8:1"), rail.TCP("0.0.0.0/0"), rail.TCP("fd00::/48"),
		rail.TCP("fd00::/48:1"), rail.TCP("[fd00::/48]"), rail.TCP("[fd00::/48]:1"), rail.TCP("127.0.0.1:1", rail.Advertised("gateway:1")),
		rail.Card("eth*", 1), rail.Verbs("mlx5_0", 1),
		custom("192.0.2.1:1"), custom("192.0.2.1"), custom("gateway:1"), custom(":1")} {
		open = append(open, Config{Rails: []rail.Binding{local, b}})
	}
	for _, cfg := range open {
		err := cfg.checkCredentials()
		require.ErrorIs(t, err, ErrConfig, cfg.Rails)
		assert.Regexp(t, `Config\.Secret.*Config\.TLS.*Config\.Insecure`, err.Error())
		for _, remedy := range []Config{{Secret: []byte("sixteen bytes ok")}, {TLS: new(tls.Config)}, {Insecure: true}} {
			remedy.Rails, remedy.RDMA, remedy.Advertise = cfg.Rails, cfg.RDMA, cfg.Advertise
			assert.NoError(t, remedy.checkCredentials())
		}
	}
	_, err := Start(quietSystem(), Config{})
	require.ErrorContains(t, err, "Config.Secret is empty")
}

func TestShortSecretIsRefusedBeyondLoopback(t *testing.T) {
	long, exposed := []byte("sixteen bytes ok"), []rail.Binding{rail.TCP("192.0.2.1:1")}
	for _, text := range []string{"change me", " ", "fifteen bytes..", "                "} {
		weak := []byte(text)
		for _, cfg := range []Config{{}, {AcceptSecret: long}, {TLS: new(tls.Config)}, {TLS: new(tls.Config), Insecure: true}} {
			cfg.Rails, cfg.Secret = exposed, weak
			err := cfg.checkCredentials()
			require.ErrorIs(t, err, ErrConfig)
			require.ErrorContains(t, err, "Config.Secret is too short")
		}
		for _, cfg := range []Config{{Rails: exposed, Secret: long, AcceptSecret: weak}, {Rails: exposed, Secret: weak, Insecure: true},
			{Rails: []rail.Binding{rail.TCP("127.0.0.1:1")}, Secret: weak}} {
			assert.NoError(t, cfg.checkCredentials())
		}
	}
}

func TestAcceptSecretAloneNeedsInsecureOrTLS(t *testing.T) {
	first := []byte("the first secret of this cluster")
	_, err := Start(quietSystem(), Config{Rails: []rail.Binding{rail.TCP("127.0.0.1:0")}, AcceptSecret: first})
	require.ErrorIs(t, err, ErrConfig)
	require.ErrorContains(t, err, "Config.Secret is empty")
	assert.NoError(t, (&Config{AcceptSecret: first, Insecure: true}).checkCredentials())
	assert.NoError(t, (&Config{AcceptSecret: first, TLS: new(tls.Config)}).checkCredentials())
}

func TestTLSIsRequiredUnlessInsecure(t *testing.T) {
	folder := newTLSFolder(t)
	folder.issue(newAuthority(t))
	settings, err := TLSFiles(folder.TLSPaths)
	require.NoError(t, err)
	impatient := func(c *Config) { c.OutageLimit = 200 * time.Millisecond }
	secure := func(c *Config) { c.TLS = settings }
	strict := node(t, secure)
	require.Error(t, putTo(t, node(t, impatient), strict))
	requireRefusal(t, node(t, secure, impatient), node(t), "TLS")

	lenient := node(t, func(c *Config) { c.TLS, c.Insecure = settings, true })
	require.NoError(t, putTo(t, node(t), lenient))
	require.NoError(t, putTo(t, lenient, node(t)))
	require.NoError(t, putTo(t, lenient, strict), "the last step of a move to TLS")

	for says, cfg := range map[string]Config{
		"Config.Insecure are both set": {TLS: settings, RequireTLS: true, Insecure: true},
		"Config.Insecure to allow":     {TLS: settings, Rails: []rail.Binding{rail.Verbs("mlx5_0", 1)}},
		"no RootCAs":                   {TLS: &tls.Config{Certificates: make([]tls.Certificate, 1)}},
	} {
		_, err := Start(quietSystem(), cfg)
		require.ErrorIs(t, err, ErrConfig)
		require.ErrorContains(t, err, says)
	}
}

func TestAuthorizeDecidesAboutStreams(t *testing.T) {
	virtually(t, func(t *testing.T) {
		asked := make(chan Access, 8)
		client, server := node(t), node(t, func(c *Config) {
			c.Allow = []string{"an actor"}
			c.Authorize = func(a Access) error {
				asked <- a
				switch a.Service {
				case "public":
					return nil
				case "buggy":
					panic("a bug")
				}
				return errors.New("no")
			}
		})
		for _, service := range []string{"public", "private", "buggy"} {
			l, err := server.Listen(service)
			require.NoError(t, err)
			go func() {
				if conn, err := l.Accept(); err == nil {
					assert.Equal(t, "public", service)
					_, _ = io.WriteString(conn, service)
					_ = conn.Close()
				}
			}()
		}
		for _, service := range []string{"private", "buggy", "missing"} {
			_, err := client.Dial(testContext(t), server.Address(), service)
			require.ErrorIs(t, err, ErrNotAllowed, service)
			require.Equal(t, Access{Peer: client.Address(), Service: service}, <-asked)
		}
		conn, err := client.Dial(testContext(t), server.Address(), "public")
		require.NoError(t, err)
		got, err := io.ReadAll(conn)
		require.NoError(t, err)
		require.Equal(t, "public", string(got))
	})
}

func TestDefaultLogsPassNoTerminalCodes(t *testing.T) {
	const odd = "name\x1b[35;5m\\x1b[35m\u009b2J\nsecond line"
	file, err := os.Create(filepath.Join(t.TempDir(), "log"))
	require.NoError(t, err)
	defer file.Close()
	stderr := os.Stderr
	os.Stderr = file
	own, protoactors := NewSystem().Logger(), actor.NewActorSystem().Logger()
	os.Stderr = stderr

	own.Info("a line of protoactor", slog.String("name", odd), slog.Any("pid", actor.NewPID(odd, odd)))
	for _, to := range []*slog.Logger{own, protoactors} {
		newSystemLogger(to).Warn("a line of the node", zap.String("peer", odd), zap.Error(errors.New(odd)), zap.Strings("all", []string{odd}))
	}
	written, err := os.ReadFile(file.Name())
	require.NoError(t, err)
	require.Equal(t, 3, strings.Count(string(written), "a line of"))
	for _, code := range []string{"\x1b[35", "\u009b", "\nsecond"} {
		require.NotContains(t, string(written), code)
	}
}
