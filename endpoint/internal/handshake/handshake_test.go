package handshake

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"railyard/internal/base/shutdown"
	"railyard/rma"
	"railyard/wire"
	"railyard/wire/feature"
)

type starter = func(address, secret string) *testNode

func TestFirstHandshakeGivesBothEndsTheSameSession(t *testing.T) {
	for _, secret := range []string{"", "shared"} {
		onNetwork(t, func(t *testing.T, start starter) {
			a, b := start("a:1", secret), start("b:1", secret)
			ab := a.open(b)
			require.NoError(t, a.dial(ab, 1))
			ba := b.endpoint(a.Address)
			require.True(t, ab.state.Agreed() && ab.state.Opener())
			require.True(t, ba.state.Agreed() && !ba.state.Opener())
			require.Equal(t, ab.state.ID(), ba.state.ID())
			require.Equal(t, ab.state.Key(), ba.state.Key())
			require.Equal(t, a.Incarnation, ba.state.PeerIncarnation())
			require.Equal(t, "node b:1", ab.state.PeerName())
			require.Equal(t, feature.All(), ab.core.Protocol().Features)
			require.Equal(t, ab.core.Protocol(), ba.core.Protocol())
			require.Equal(t, []string{"in answer"}, ab.reports)
			require.Equal(t, []string{"in confirm"}, ba.reports)

			agreed := ab.state
			require.NoError(t, a.dial(ab, 2))
			require.Equal(t, agreed, ab.state, "a later connection changes nothing")
			require.Equal(t, 2, ba.accepted)
		})
	}
}

func TestEndpointThatEndsBeforeItsReportCompletesNoHandshake(t *testing.T) {
	for side := range 2 {
		onNetwork(t, func(t *testing.T, start starter) {
			a, b := start("a:1", ""), start("b:1", "")
			ab := a.open(b)
			require.NoError(t, a.dial(ab, 1))
			ba := b.endpoint(a.Address)
			[]*fakeEndpoint{ab, ba}[side].endsInSurvey = rma.ErrShutdown
			require.Error(t, a.dial(ab, 2))
			require.Equal(t, 1, ba.accepted)
		})
	}
}

func TestMismatchedSecretsGetNoAnswerAndCreateNoEndpoint(t *testing.T) {
	for _, secrets := range [][2]string{{"one", "other"}, {"one", ""}, {"", "other"}} {
		onNetwork(t, func(t *testing.T, start starter) {
			a, b := start("a:1", secrets[0]), start("b:1", secrets[1])
			require.ErrorContains(t, a.dial(a.open(b), 1), "the same secret")
			require.Nil(t, b.endpoint(a.Address))
			require.EqualValues(t, 1, b.server.Stats().Offenses)
		})
	}
}

func TestAcceptorYieldsItsUnsentSessionToThePeers(t *testing.T) {
	onNetwork(t, func(t *testing.T, start starter) {
		a, b := start("a:1", ""), start("b:1", "")
		ab, ba := a.open(b), b.open(a)
		abandoned := ab.state.ID()
		require.NoError(t, b.dial(ba, 1))
		require.Equal(t, []EventKind{Yielded}, ab.events)
		require.False(t, ab.state.Opener())
		require.Same(t, ab, a.BySession(ba.state.ID()))
		require.Nil(t, a.BySession(abandoned))

		// A dial of the abandoned session may still be in flight, and may even have reached an earlier process of the peer.
		require.NoError(t, b.listener.Close())
		start("b:1", "")
		requireRefused(t, wire.RefusalCode_BUSY, a.dial(ab, 1))
		require.Equal(t, []EventKind{Yielded}, ab.events, "that must not count as a restart")
	})
}

func TestLowerAddressWinsWhenBothHellosAreInFlight(t *testing.T) {
	onNetwork(t, func(t *testing.T, start starter) {
		a, b := start("a:1", ""), start("b:1", "")
		ab, ba := a.open(b), b.open(a)
		ab.state.identify(&wire.Hello{})
		requireRefused(t, wire.RefusalCode_BUSY, b.dial(ba, 1))
		require.NoError(t, a.dial(ab, 1))
		require.Equal(t, ab.state.ID(), ba.state.ID())
	})
}

func TestClosedSessionIsRefusedInAWayThatTheDialerBelieves(t *testing.T) {
	onNetwork(t, func(t *testing.T, start starter) {
		a, b := start("a:1", ""), start("b:1", "")
		ab := a.open(b)
		require.NoError(t, a.dial(ab, 1))
		b.remove(b.endpoint(a.Address))
		requireRefused(t, wire.RefusalCode_UNKNOWN_SESSION, a.dial(ab, 2))
		require.Equal(t, []EventKind{SessionLost}, ab.events)

		b.closed = ClosedSessions{}
		requireRefused(t, wire.RefusalCode_UNKNOWN_SESSION, a.dial(ab, 3))
		require.Len(t, ab.events, 1, "without the key the refusal has no valid proof, and anyone could have sent it")
	})
}

func TestDialerNoticesARestartedAcceptor(t *testing.T) {
	onNetwork(t, func(t *testing.T, start starter) {
		a, b := start("a:1", ""), start("b:1", "")
		ab := a.open(b)
		require.NoError(t, a.dial(ab, 1))
		require.True(t, Recognize(ab, b.Address, b.Incarnation, a.Now()))
		require.NoError(t, b.listener.Close())
		b = start("b:1", "")
		require.False(t, Recognize(ab, b.Address, b.Incarnation, ab.state.agreedAt-1))
		require.Empty(t, ab.events, "a greeting from before the session proves nothing")
		require.ErrorIs(t, a.dial(ab, 2), rma.ErrPeerRestarted)
		require.Equal(t, []EventKind{PeerRestarted}, ab.events)
	})
}

func TestRestartedDialerReplacesItsSilentSession(t *testing.T) {
	onNetwork(t, func(t *testing.T, start starter) {
		a, b := start("a:1", ""), start("b:1", "")
		require.NoError(t, a.dial(a.open(b), 1))
		old := b.endpoint(a.Address)
		require.NoError(t, a.listener.Close())
		a = start("a:1", "")
		require.NoError(t, a.dial(a.open(b), 1))
		require.Equal(t, []EventKind{ReplacedByRestart}, old.events)
		require.Equal(t, a.Incarnation, b.endpoint(a.Address).state.PeerIncarnation())
	})
}

func TestProbeDeliversItsReportAndCreatesNoRail(t *testing.T) {
	onNetwork(t, func(t *testing.T, start starter) {
		a, b := start("a:1", ""), start("b:1", "")
		ab := a.open(b)
		require.NoError(t, a.dial(ab, 1))
		_, err := b.Probe(b.endpoint(a.Address), b.connect(a.Address), []byte("in probe"), 4096)
		require.NoError(t, err)
		require.Equal(t, []string{"in answer", "in probe"}, ab.reports)
		require.Zero(t, ab.accepted)
	})
}

func TestStoppedServerRefusesAHandshakeThatHasBegun(t *testing.T) {
	onNetwork(t, func(t *testing.T, start starter) {
		a, b := start("a:1", ""), start("b:1", "")
		ab, conn := a.open(b), a.connect(b.Address)
		synctest.Wait()
		b.Phase.Enter(shutdown.Closing)
		_, err := a.Dial(t.Context(), ab, conn, 0, 1)
		requireRefused(t, wire.RefusalCode_SHUTTING_DOWN, err)
		require.Equal(t, []EventKind{PeerShuttingDown}, ab.events)

		const delay = 7 * time.Millisecond
		began := time.Now()
		time.AfterFunc(delay, conn.Close)
		b.server.Drain(t.Context())
		require.Equal(t, delay, time.Since(began), "Drain returns at the moment at which the last handshake ends")
	})
}

func TestSilentClientsAreBoundedAndKilledByDrain(t *testing.T) {
	onNetwork(t, func(t *testing.T, start starter) {
		a, b := start("a:1", ""), start("b:1", "")
		for range testMaxPending {
			a.connect(b.Address)
			synctest.Wait()
		}
		require.Equal(t, Stats{Pending: testMaxPending / 2, Started: testMaxPending, Evicted: testMaxPending / 2}, b.server.Stats())
		ctx, cancel := context.WithTimeout(t.Context(), testTimeout/10)
		defer cancel()
		b.Phase.Enter(shutdown.Closing)
		b.server.Drain(ctx)
		synctest.Wait()
		require.Zero(t, b.server.Stats().Pending)
	})
}

func TestOnlyFailuresThatNoPeerCausesCountAgainstAHost(t *testing.T) {
	refused := func(code wire.RefusalCode) error { return &refusal{errors.New("refused"), code} }
	for name, c := range map[string]struct {
		err     error
		offense bool
	}{
		"broken path":            {errors.New("connection reset"), false},
		"busy node":              {refused(wire.RefusalCode_BUSY), false},
		"closed before a hello":  {markNoHello(io.EOF), false},
		"wrong secret":           {refused(wire.RefusalCode_UNAUTHENTIC), true},
		"unsupported version":    {refused(wire.RefusalCode_VERSION), true},
		"malformed frame":        {fmt.Errorf("hello: %w", wire.ErrMalformed), true},
		"replayed hello":         {errNoEcho, true},
		"data before a greeting": {errSentEarly, true},
		"failed TLS":             {&tlsError{errors.New("no certificate")}, true},
	} {
		require.Equal(t, c.offense, isOffense(c.err), name)
	}
}

func TestABrokenTLSHandshakeDoesNotBlameTheSettings(t *testing.T) {
	for _, end := range []error{net.ErrClosed, io.EOF, io.ErrUnexpectedEOF, syscall.ECONNRESET, syscall.EPIPE, os.ErrDeadlineExceeded} {
		err := &tlsError{&net.OpError{Op: "read", Err: end}}
		require.False(t, Incompatible(err), err)
		require.True(t, isOffense(err), err)
	}
	require.True(t, Incompatible(&tlsError{&net.OpError{Op: "remote error", Err: errors.New("tls: bad certificate")}}))
}

func TestClosedSessionsAreBoundedInNumberAndAge(t *testing.T) {
	c := ClosedSessions{Limit: 3, Retention: time.Second}
	remembered := func() (list []byte) {
		for n := range byte(10) {
			if key, ok := c.Key(SessionID{n}); ok {
				list = append(list, key...)
			}
		}
		return list
	}
	for n := byte(1); n <= 4; n++ {
		c.Add(time.Duration(n), SessionID{n}, []byte{n})
	}
	require.Equal(t, []byte{2, 3, 4}, remembered())
	c.Add(time.Second+4, SessionID{9}, []byte{9})
	require.Equal(t, []byte{4, 9}, remembered())
}

func TestHardenAlsoAppliesToConfigsChosenPerClient(t *testing.T) {
	perClient := &tls.Config{Certificates: make([]tls.Certificate, 1), MinVersion: tls.VersionTLS12}
	own := x509.NewCertPool()
	choose := func(*tls.ClientHelloInfo) (*tls.Config, error) { return perClient, nil }
	cfg, err := Harden(&tls.Config{RootCAs: own, GetConfigForClient: choose})
	require.NoError(t, err)
	chosen, err := cfg.GetConfigForClient(nil)
	require.NoError(t, err)
	for _, c := range []*tls.Config{cfg, chosen} {
		require.EqualValues(t, tls.VersionTLS13, c.MinVersion)
		require.Equal(t, tls.RequireAndVerifyClientCert, c.ClientAuth)
		require.Equal(t, []string{alpnProtocol}, c.NextProtos)
		require.Same(t, own, c.ClientCAs, "nil would mean the host's CAs")
	}
	require.EqualValues(t, tls.VersionTLS12, perClient.MinVersion, "the user's value is not modified")

	perClient.InsecureSkipVerify = true
	_, err = cfg.GetConfigForClient(nil)
	require.ErrorContains(t, err, "accepts any peer")
}
