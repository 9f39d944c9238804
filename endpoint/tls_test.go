package endpoint

import (
	"bytes"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"railyard/endpoint/internal/handshake"
	"railyard/endpoint/session"
	"railyard/internal/support/certs"
	"railyard/internal/support/testenv"
	"railyard/rail"
	"railyard/rma"
	"railyard/wire"
)

func authority(t testing.TB) *certs.Authority {
	t.Helper()
	a, err := certs.New("nodes of a test")
	require.NoError(t, err)
	return a
}

func nodeTLS(t testing.TB, a *certs.Authority, names ...string) *tls.Config {
	t.Helper()
	cfg, err := a.Node(names...)
	require.NoError(t, err)
	return cfg
}

// expiredTLS returns a configuration whose certificate expired yesterday.
func expiredTLS(t testing.TB, a *certs.Authority) *tls.Config {
	cfg := nodeTLS(t, a, "127.0.0.1")
	leaf, err := a.Issue(certs.Request{Names: []string{"127.0.0.1"}, For: -time.Hour})
	require.NoError(t, err)
	cfg.Certificates = []tls.Certificate{leaf.TLS}
	return cfg
}

// serverOnlyTLS returns a configuration that has a server certificate, but presents none as a client.
func serverOnlyTLS(t testing.TB, a *certs.Authority) *tls.Config {
	cfg := nodeTLS(t, a, "127.0.0.1")
	cfg.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &tls.Certificate{}, nil }
	return cfg
}

// awaitLogLine waits for a log line of at least warning level that has the words in its text or error.
func awaitLogLine(t testing.TB, whose string, logs *observer.ObservedLogs, words string) {
	t.Helper()
	eventually(t, whose+" log says "+words, func() (bool, any) { return hasLogLine(logs, words) })
}

// hasLogLine reports whether there is such a line. It also returns the lines, for a failure message.
func hasLogLine(logs *observer.ObservedLogs, words string) (bool, any) {
	var seen []string
	for _, l := range logs.All() {
		line := l.Message
		for _, f := range l.Context {
			if err, ok := f.Interface.(error); ok {
				line += ": " + err.Error()
			}
		}
		if l.Level >= zap.WarnLevel && strings.Contains(line, words) {
			return true, nil
		}
		seen = append(seen, line)
	}
	return false, seen
}

// refusal is what each side must report when a connection is refused.
type refusal struct {
	fails    string // expected in the error of the dialer's Connect
	refusing string // expected in the acceptor's log
	logs     *observer.ObservedLogs
}

// requireReported repeats short connection attempts until both sides have reported the refusal. One attempt may not be enough, because the
// machine may be busy, or a reset may overtake the TLS alert.
func (r refusal) requireReported(t testing.TB, from *peer, address string) {
	t.Helper()
	heard, limit := false, time.Duration(0)
	eventually(t, fmt.Sprintf("Connect says %q, and the peer's log %q", r.fails, r.refusing), func() (bool, any) {
		limit += 200 * time.Millisecond // under emulation, every handshake can take longer than the first attempt
		ctx, done := context.WithTimeout(context.Background(), limit)
		defer done()
		_, err := from.Connect(ctx, address)
		require.ErrorIs(t, err, rma.ErrNoRoute)
		heard = heard || strings.Contains(err.Error(), r.fails)
		logged, lines := hasLogLine(r.logs, r.refusing)
		return heard && logged, []any{err, lines}
	})
}

// A dialer without a valid certificate is refused, both ends log why, and the node's existing traffic is unaffected.
func TestTLSAcceptorRefusesBadCertificates(t *testing.T) {
	t.Parallel()
	good := authority(t)
	for _, c := range []struct {
		name     string
		a        func(t testing.TB) *tls.Config // the dialer's configuration, or nil for no TLS
		fails    string                         // expected in the error of its Connect
		refusing string                         // expected in b's log
	}{
		{"a certificate of another authority", func(t testing.TB) *tls.Config {
			cfg := nodeTLS(t, authority(t), "127.0.0.1")
			cfg.RootCAs = good.Pool()
			cfg.ClientCAs = cfg.RootCAs
			return cfg
		}, "rejected this node's certificate", "certificate signed by unknown authority"},
		{"an expired certificate", func(t testing.TB) *tls.Config { return expiredTLS(t, good) }, "rejected this node's certificate", "expired"},
		{"a certificate for another name", func(t testing.TB) *tls.Config { return nodeTLS(t, good, "elsewhere.example") },
			"the certificate is not valid for node", "the certificate is not valid for node"},
		{"no certificate", func(t testing.TB) *tls.Config { return serverOnlyTLS(t, good) }, "rejected this node's certificate", "didn't provide a certificate"},
		{"no TLS", func(testing.TB) *tls.Config { return nil }, "plaintext rail to a node that requires TLS",
			"plaintext rail to a node that requires TLS"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			g := newGround(t, rail.KindTCP, 1)
			g.tls = nodeTLS(t, good, "127.0.0.1")
			seenB, observeB := observed()
			seenA, observeA := observed()
			b := launch(t, g, g.far, observeB)
			peer := launch(t, g, []rail.Binding{rail.TCP("127.0.0.1:0")})
			steady := connectTo(t, peer, b.Address())
			newcomer := launch(t, g, []rail.Binding{rail.TCP("127.0.0.1:0")}, observeA, func(cfg *Config) {
				cfg.TLS, cfg.RequireTLS = c.a(t), false
			})
			refusal{c.fails, c.refusing, seenB}.requireReported(t, newcomer, b.Address())
			awaitLogLine(t, "the newcomer's", seenA, c.fails)
			require.Nil(t, b.peer(newcomer.Address()), "the newcomer has an endpoint")
			require.NotZero(t, b.server.Stats().Offenses, "it counts against its host")
			require.NoError(t, steady.Err())
			region := b.register(t, 8, rma.RemoteWrite)
			require.NoError(t, steady.Put(t.Context(), region.Key(), 0, []byte("lives on")))
		})
	}
}

// A dialer is just as strict: it refuses an acceptor whose certificate is invalid or missing.
func TestTLSDialerRefusesBadCertificates(t *testing.T) {
	t.Parallel()
	good := authority(t)
	for name, c := range map[string]struct {
		b        func(t testing.TB) *tls.Config
		fails    string
		refusing string // expected in b's log
	}{
		"a certificate of another authority": {func(t testing.TB) *tls.Config { return nodeTLS(t, authority(t), "127.0.0.1") },
			"certificate signed by unknown authority", "rejected this node's certificate"},
		"an expired certificate":         {func(t testing.TB) *tls.Config { return expiredTLS(t, good) }, "expired", "rejected this node's certificate"},
		"a certificate for another name": {func(t testing.TB) *tls.Config { return nodeTLS(t, good, "10.1.2.3") }, "127.0.0.1", "rejected this node's certificate"},
		"no TLS":                         {func(testing.TB) *tls.Config { return nil }, "the peer offers no TLS", "the peer requires TLS"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			g := newGround(t, rail.KindTCP, 1)
			g.tls = nodeTLS(t, good, "127.0.0.1")
			seenB, observeB := observed()
			seenA, observeA := observed()
			b := launch(t, g, g.far, observeB, func(cfg *Config) { cfg.TLS, cfg.RequireTLS = c.b(t), false })
			refusal{c.fails, c.refusing, seenB}.requireReported(t, launch(t, g, g.near, observeA), b.Address())
			awaitLogLine(t, "the dialer's", seenA, c.fails)
			require.Empty(t, b.all())
		})
	}
}

// During a rolling introduction of TLS, nodes that have it stay connected to those that do not yet.
func TestTLSConfigThatAllowsRenegotiationConnects(t *testing.T) {
	good := authority(t)
	for _, mode := range []tls.RenegotiationSupport{tls.RenegotiateOnceAsClient, tls.RenegotiateFreelyAsClient} {
		bd := newBed(t, rail.KindTCP, bedSpec{both: func(c *Config) {
			c.TLS = nodeTLS(t, good, "127.0.0.1")
			c.TLS.Renegotiation = mode
		}})
		require.True(t, bd.ab.hs.Encrypted())
		bd.nobodyDown()
	}
}

func TestOptionalTLSAllowsPlaintextPeers(t *testing.T) {
	good := authority(t)
	for name, has := range map[string][2]bool{"the dialer has it": {true, false}, "the acceptor has it": {false, true}} {
		t.Run(name, func(t *testing.T) {
			side := func(i int) func(*Config) {
				return func(c *Config) {
					if has[i] {
						c.TLS = nodeTLS(t, good, "127.0.0.1")
					}
				}
			}
			bd := newBed(t, rail.KindTCP, bedSpec{a: side(0), b: side(1)})
			require.False(t, bd.ab.hs.Encrypted())
			bd.nobodyDown()
		})
	}
}

// A relay removes the TLS offer from the first challenge. No plaintext rail results if TLS is required, or if the session already uses
// it.
func TestTLSDowngradeIsRefused(t *testing.T) {
	g := newGround(t, rail.KindTCP, 1)
	g.tls = nodeTLS(t, authority(t), "127.0.0.1")
	relay := stripper(t)
	seen, observe := observed()
	b := launch(t, g, []rail.Binding{rail.TCP("127.0.0.1:0", rail.Advertised(relay.Addr().String()))}, observe, waitsForCaller)
	go relay.run(b.Listening()[0].Address)
	a := launch(t, g, g.near)
	require.True(t, connectTo(t, a, b.Address()).hs.Encrypted(), "who requires TLS starts it whatever the greeting says")
	c := &caller{bd: &bed{t: t, kind: rail.KindTCP, b: b}, node: "127.0.0.1:9", session: bytes.Repeat([]byte{7}, wire.SessionSize)}
	conn := call(t, c.bd)
	h := c.hello(readChallenge(t, conn))
	say(t, conn, wire.KindHello, h)
	answer := &wire.Answer{}
	require.NoError(t, wire.ReadHandshake(conn, wire.KindAnswer, answer))
	require.Equal(t, wire.RefusalCode_INSECURE, answer.GetCode())
	awaitLogLine(t, "b's", seen, "plaintext rail to a node that requires TLS")
}

// The same relay also fails between two nodes for which TLS is optional, because the hello still shows the dialer's offer. Both ends log
// the attempt, and the node's other TLS peers are unaffected.
func TestTLSDowngradeIsLoggedAtBothEnds(t *testing.T) {
	testenv.SkipBelow(t, testenv.Merge)
	for name, c := range map[string]struct {
		insists bool
		words   string
	}{
		"neither insists":      {false, "plaintext rail although both nodes have TLS"},
		"the acceptor insists": {true, "plaintext rail to a node that requires TLS"},
	} {
		t.Run(name, func(t *testing.T) {
			g := newGround(t, rail.KindTCP, 1)
			g.tls = nodeTLS(t, authority(t), "127.0.0.1")
			relay := stripper(t)
			seenA, observeA := observed()
			seenB, observeB := observed()
			b := launch(t, g, []rail.Binding{rail.TCP("127.0.0.1:0", rail.Advertised(relay.Addr().String()))}, observeB,
				func(cfg *Config) { cfg.RequireTLS = c.insists })
			go relay.run(b.Listening()[0].Address)
			peer := launch(t, g, []rail.Binding{rail.TCP("127.0.0.1:0")}) // it requires TLS, so it ignores the missing offer
			steady := connectTo(t, peer, b.Address())
			a := launch(t, g, g.near, observeA, func(cfg *Config) { cfg.RequireTLS, cfg.OutageLimit = false, 2*time.Second })
			eventually(t, "the error says "+c.words, func() (bool, any) { // a busy host may end an attempt before its handshake
				_, err := a.Connect(context.Background(), b.Address())
				require.ErrorIs(t, err, rma.ErrNoRoute)
				return strings.Contains(err.Error(), c.words), err
			})
			awaitLogLine(t, "a's", seenA, c.words)
			awaitLogLine(t, "b's", seenB, c.words)
			require.Nil(t, b.peer(a.Address()), "a has an endpoint")
			require.True(t, steady.hs.Encrypted())
			region := b.register(t, 8, rma.RemoteWrite)
			require.NoError(t, steady.Put(t.Context(), region.Key(), 0, []byte("lives on")))
		})
	}
}

type strippingRelay struct {
	net.Listener
	t testing.TB
}

func stripper(t testing.TB) *strippingRelay {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { _ = l.Close() })
	return &strippingRelay{Listener: l, t: t}
}

// run relays connections until the listener closes, and removes the offer of TLS from each challenge.
func (r *strippingRelay) run(target string) {
	for {
		near, err := r.Accept()
		if err != nil {
			return
		}
		go func() {
			defer func() { _ = near.Close() }()
			far, err := net.Dial("tcp", target)
			if err != nil {
				return
			}
			defer func() { _ = far.Close() }()
			c := &wire.Challenge{}
			if wire.ReadHandshake(far, wire.KindChallenge, c) != nil {
				return
			}
			c.Features &^= wire.FeatureTLS
			b, err := wire.AppendHandshake(nil, wire.KindChallenge, c)
			if err != nil {
				return
			}
			if _, err := near.Write(b); err != nil {
				return
			}
			done := make(chan struct{}, 2)
			go func() { _, _ = io.Copy(far, near); _ = far.Close(); done <- struct{}{} }()
			go func() { _, _ = io.Copy(near, far); _ = near.Close(); done <- struct{}{} }()
			<-done
			<-done
		}()
	}
}

// A hello that was recorded on one TLS connection is refused on another, even from a client with a valid certificate.
func TestTLSReplayedJoinIsRefused(t *testing.T) {
	g := newGround(t, rail.KindTCP, 1)
	g.tls = nodeTLS(t, authority(t), "127.0.0.1")
	seen, observe := observed()
	b := launch(t, g, g.far, observe, waitsForCaller)
	steady := connectTo(t, launch(t, g, []rail.Binding{rail.TCP("127.0.0.1:0")}), b.Address())
	c := &caller{bd: &bed{t: t, kind: rail.KindTCP, b: b}, node: "127.0.0.1:9", session: bytes.Repeat([]byte{7}, wire.SessionSize)}
	token := bytes.Repeat([]byte{3}, 32)
	key := session.Key(nil, token, c.session)
	open := func() (rail.Conn, handshake.Greeting) {
		conn := call(t, c.bd)
		greeted, err := b.local.ReadGreeting(conn, "127.0.0.1", true)
		require.NoError(t, err)
		return conn, greeted
	}
	conn, greeted := open()
	hello := c.hello(greeted.Challenge)
	hello.Token = token
	hello.Mac = session.HelloProof(greeted.ProofKey(key), greeted.Challenge, hello)
	say(t, conn, wire.KindHello, hello)
	require.NoError(t, wire.ReadHandshake(conn, wire.KindAnswer, &wire.Answer{}), "the first time it is good")

	again, _ := open()
	say(t, again, wire.KindHello, hello)
	require.Zero(t, awaitClose(t, again))
	awaitLogLine(t, "b's", seen, "does not echo the challenge")

	fresh, other := open() // use this connection's nonce, but the other connection's key
	hello.Challenge = other.Challenge.GetNonce()
	hello.Mac = session.HelloProof(greeted.ProofKey(key), other.Challenge, hello)
	say(t, fresh, wire.KindHello, hello)
	require.Zero(t, awaitClose(t, fresh))
	awaitLogLine(t, "b's", seen, "failed authentication")
	region := b.register(t, 8, rma.RemoteWrite)
	require.NoError(t, steady.Put(t.Context(), region.Key(), 0, []byte("lives on")))
}

// The bytes of a put on an encrypted rail do not appear on the cable.
func TestTLSHidesWhatIsWritten(t *testing.T) {
	for kind, visible := range map[string]bool{rail.KindTCP: true, kindTLS: false} {
		bd := newBed(t, kind, bedSpec{rails: 1})
		require.Equal(t, !visible, bd.ab.hs.Encrypted())
		require.Equal(t, !visible, bd.back().hs.Encrypted())
		secret := bytes.Repeat([]byte("what nobody may read. "), 1000)
		region := bd.b.register(t, len(secret), rma.RemoteWrite)
		require.NoError(t, bd.ab.Put(t.Context(), region.Key(), 0, secret))
		require.Equal(t, visible, bd.cables[0].(*forwarder).saw(secret[:200]), kind)
	}
}

// A refusal is raised in package handshake, but applications match it by this package's type.
func TestRefusedHandshakeIsARefusedError(t *testing.T) {
	g := newGround(t, rail.KindTCP, 1)
	b := launch(t, g, g.far)
	a := launch(t, g, g.near, func(c *Config) { c.TLS, c.RequireTLS = nodeTLS(t, authority(t), "127.0.0.1"), true })
	_, err := a.identify(t.Context(), b.Address())
	var refused *RefusedError
	require.ErrorAs(t, err, &refused)
	require.Equal(t, wire.RefusalCode_INSECURE, refused.Code)
	require.Equal(t, b.Address(), refused.Peer)
}
