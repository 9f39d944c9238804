package mistakes

import (
	"context"
	"crypto/tls"
	"io"
	"log/slog"
	"net"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"railyard/actors"
	"railyard/cmd/railyard/internal/check"
	"railyard/internal/support/certs"
	"railyard/internal/support/ports"
	"railyard/rail"
	"railyard/rail/faultproxy"
)

// connectionMistake needs real sockets.
type connectionMistake struct {
	title string
	make  func(*site)
}

var connections = []connectionMistake{
	{"The secrets differ", func(s *site) {
		server := s.server(actors.Config{Secret: []byte("the secret of the server")})
		s.failToConnect(actors.Config{Secret: []byte("the secret of the client")}, server.Address())
	}},
	{"This node's certificate has expired", func(s *site) {
		s.failToConnect(s.secured(s.ca, loopback, -time.Hour), s.server(s.secured(s.ca, loopback, 0)).Address())
	}},
	{"The peer's certificate is from another CA, has expired, or lacks the address", func(s *site) {
		other, err := certs.New("other")
		require.NoError(s.t, err)
		for _, cfg := range []actors.Config{
			s.secured(other, loopback, 0), s.secured(s.ca, loopback, -time.Hour), s.secured(s.ca, "192.0.2.1", 0),
		} {
			s.failToConnect(s.secured(s.ca, loopback, 0), s.server(cfg).Address())
		}
	}},
	{"A TLS connection is reset, and a certificate has expired meanwhile", (*site).expireDuringSession},
	{"The client requires TLS, and the server has none", func(s *site) {
		server := s.server(actors.Config{})
		s.failToConnect(s.secured(s.ca, loopback, 0), server.Address())
		<-s.untilLogged(server, "invalid handshake").Done()
		s.logs(server.log.FilterMessageSnippet("invalid handshake"), "error")
	}},
	{"railyard check lacks the TLS flags", func(s *site) {
		server := s.server(s.secured(s.ca, loopback, 0))
		options := check.Options{Address: server.Address()}
		options.Rails = []rail.Binding{rail.TCP(loopback + ":0")}
		s.returns(s.t, errorOf(check.Run(s.untilLogged(server, "invalid handshake"), options)))
	}},
	{"A call goes to the dashboard's port", func(s *site) {
		address := s.listen()
		client := s.start(actors.Config{})
		s.returns(s.t, errorOf(client.Ask(s.untilLogged(client, "no node found yet"), actor.NewPID(address, "store"), hello)))
	}},
	{"A health check sends HTTP to a rail's port", func(s *site) {
		server := s.server(actors.Config{})
		conn, err := new(net.Dialer).DialContext(s.t.Context(), "tcp", server.Address())
		require.NoError(s.t, err)
		require.NoError(s.t, errorOf(io.WriteString(conn, "GET /healthz HTTP/1.1\r\nHost: localhost\r\nUser-Agent: health check\r\n\r\n")))
		<-s.untilLogged(server, "invalid handshake").Done()
		require.NoError(s.t, conn.Close())
		s.logs(server.log.FilterLevelExact(zap.WarnLevel), "error")
	}},
	{"The address has no port", func(s *site) {
		s.returns(s.t, errorOf(s.start(actors.Config{}).Connect(s.t.Context(), loopback)))
	}},
	{"The port is in use", func(s *site) {
		s.returns(s.t, errorOf(actors.Start(quietSystem(), actors.Config{Rails: []rail.Binding{rail.TCP(s.listen())}})))
	}},
	{"A rail's port is invalid", func(s *site) {
		s.returns(s.t, errorOf(actors.Start(quietSystem(), actors.Config{Rails: []rail.Binding{rail.TCP(loopback + ":99999")}})))
	}},
	{"RequireTLS is set without TLS", func(s *site) {
		cfg := actors.Config{Rails: []rail.Binding{rail.TCP(loopback + ":0")}, RequireTLS: true}
		s.returns(s.t, errorOf(actors.Start(quietSystem(), cfg)))
	}},
	{"A JSON type has only unexported fields", func(s *site) {
		type counter struct{ value int }
		types := map[string]any{"counter": counter{value: 7}, "ping": struct{}{}, "time": time.Time{}, "order": &order{}}
		s.returns(s.t, errorOf(actors.Start(quietSystem(), actors.Config{Rails: []rail.Binding{rail.TCP(loopback + ":0")}, JSONTypes: types})))
	}},
}

func (s *site) expireDuringSession() {
	free, err := ports.Free(1)
	require.NoError(s.t, err)
	proxy, err := faultproxy.Listen(faultproxy.Config{Address: loopback + ":0", Target: free[0].String()})
	require.NoError(s.t, err)
	s.t.Cleanup(func() { _ = proxy.Close() })
	cfg := s.secured(s.ca, loopback, time.Hour)
	cfg.Rails = []rail.Binding{rail.TCP(free[0].String())}
	cfg.Rails[0].Advertise = proxy.Addr()
	server := s.server(cfg)

	var skew atomic.Int64
	cfg = s.secured(s.ca, loopback, 0)
	cfg.TLS.Time = func() time.Time { return time.Now().Add(time.Duration(skew.Load())) }
	client := s.start(cfg)
	require.ErrorIs(s.t, errorOf(client.Ask(s.t.Context(), actor.NewPID(server.Address(), "nobody"), hello)), actor.ErrDeadLetter)
	skew.Store(int64(2 * time.Hour))
	proxy.Disconnect()
	<-s.untilLogged(client, "incompatible").Done()
	s.returns(s.t, errorOf(client.Ask(s.untilLogged(client, "incompatible"), actor.NewPID(server.Address(), "store"), hello)))
	s.lines[0] = regexp.MustCompile(`for \w+s`).ReplaceAllString(s.lines[0], "for TIME")
	<-s.untilLogged(client, "rail down").Done()
	s.logs(client.log.FilterMessage("rail down"), "error")
	// The text depends on whether the reader or a heartbeat's write meets the reset first, and on which of them reports it.
	s.lines[1] = strings.NewReplacer("closed by", "reset by", "broken pipe", "connection reset by peer").Replace(s.lines[1])
}

const loopback = "127.0.0.1"

// site starts nodes on loopback.
type site struct {
	*entry
	t  *testing.T
	ca *certs.Authority
}

type loggedNode struct {
	*actors.Node
	log *observer.ObservedLogs
}

func (m connectionMistake) run(t *testing.T, e *entry) {
	ca, err := certs.New("site")
	require.NoError(t, err)
	m.make(&site{e, t, ca})
}

func quietSystem() *actor.ActorSystem {
	return actors.NewSystem(actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger { return slog.New(slog.DiscardHandler) }))
}

func (s *site) start(cfg actors.Config) loggedNode {
	core, lines := observer.New(zap.DebugLevel)
	cfg.Logger = zap.New(core)
	cfg.Health = rail.HealthConfig{Floor: 10 * time.Second, Unmeasured: 10 * time.Second, Ceiling: 10 * time.Second} // for a busy machine
	if cfg.Rails == nil {
		cfg.Rails = []rail.Binding{rail.TCP(loopback + ":0")}
	}
	node, err := actors.Start(quietSystem(), cfg)
	require.NoError(s.t, err)
	s.t.Cleanup(func() { _ = node.Shutdown(s.t.Context()) }) // that has ended, so nothing is waited for
	return loggedNode{node, lines}
}

func (s *site) server(cfg actors.Config) loggedNode {
	n := s.start(cfg)
	s.names = append(s.names, n.Address(), "SERVER")
	return n
}

// listen returns the address of a port that, like an HTTP server's, says nothing by itself.
func (s *site) listen() string {
	l, err := new(net.ListenConfig).Listen(s.t.Context(), "tcp", loopback+":0")
	require.NoError(s.t, err)
	s.t.Cleanup(func() { _ = l.Close() })
	s.names = append(s.names, l.Addr().String(), "SERVER")
	return l.Addr().String()
}

func (s *site) secured(issuer *certs.Authority, name string, valid time.Duration) actors.Config {
	leaf, err := issuer.Issue(certs.Request{Names: []string{name}, For: valid})
	require.NoError(s.t, err)
	settings := &tls.Config{Certificates: []tls.Certificate{leaf.TLS}, RootCAs: s.ca.Pool(), ClientCAs: s.ca.Pool()}
	return actors.Config{RequireTLS: true, TLS: settings}
}

func (s *site) failToConnect(cfg actors.Config, address string) {
	client := s.start(cfg)
	ctx := s.untilLogged(client, "no node found yet", "transport failed")
	s.returns(s.t, errorOf(client.Ask(ctx, actor.NewPID(address, "store"), hello)))
}

// lateDeadline is a context whose deadline passes when its channel is closed.
type lateDeadline chan struct{}

func (lateDeadline) Deadline() (time.Time, bool) { return time.Time{}, false }
func (lateDeadline) Value(any) any               { return nil }
func (d lateDeadline) Done() <-chan struct{}     { return d }

func (d lateDeadline) Err() error {
	select {
	case <-d:
		return context.DeadlineExceeded
	default:
		return nil
	}
}

// untilLogged returns a context whose deadline passes a second after the node has logged one of these lines, however slow the machine is.
func (s *site) untilLogged(n loggedNode, lines ...string) context.Context {
	deadline := make(lateDeadline)
	logged := func(line string) bool { return n.log.FilterMessageSnippet(line).Len() > 0 }
	go func() {
		defer close(deadline)
		for began := time.Now(); !slices.ContainsFunc(lines, logged) && time.Since(began) < 20*time.Second; {
			time.Sleep(20 * time.Millisecond)
		}
		for range 50 {
			time.Sleep(20 * time.Millisecond)
		}
	}()
	return deadline
}
